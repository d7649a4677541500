import { duration, oneLine } from '../../../../core/base/command/output.ts';
import { DAY_MS } from '../../../../core/base/time/units.ts';
import {
  contactsOf,
  recurrenceText,
  silenceTarget,
  targetText,
} from '../../../../core/protocol/alerts/alert-selection.ts';
import type { AlertSilenceRequest } from '../../../../core/protocol/index.ts';
import { contactTarget, type NewEvent, problemEvent } from '../../notifications/index.ts';
import type { RuleRecord } from '../core/index.ts';

/** Adds a silence to the rule's running total of staff silences, which restarts after a day without one. Overlapping time counts once. */
export function tallyOf({ staffSilences: before }: RuleRecord, forMs: number, atMs: number) {
  const isChained = before !== undefined && Math.abs(atMs - before.untilMs) < DAY_MS;
  const [totalMs, fromMs] = isChained ? [before.totalMs, Math.max(before.untilMs, atMs)] : [0, atMs];
  const untilMs = Math.max(fromMs, atMs + forMs);
  return { totalMs: totalMs + untilMs - fromMs, untilMs };
}

/**
 * The notice that staff have silenced a rule, if the silence recurs or brings the total to a day. It goes to the site's contact, or without
 * one, to the rule's contacts.
 */
export function silenceNotice(
  rule: RuleRecord,
  { forMs = 0, between, days, device = '*', location, where: terms, reason }: AlertSilenceRequest,
  { site, contact, by, atMs }: { site: string; contact: string | undefined; by: string; atMs: number },
): NewEvent | undefined {
  const contacts = contact === undefined ? contactsOf(rule) : [contact];
  if (contacts.length === 0 || (between === undefined && tallyOf(rule, forMs, atMs).totalMs < DAY_MS)) return undefined;
  const again =
    between === undefined && forMs < DAY_MS ? ' With earlier silences by staff, that makes a day or more.' : '';
  const time = between ? `at ${recurrenceText({ between, days })}` : `for ${duration(forMs)}`;
  const [where, why] = [device === '*' ? '' : ` on ${oneLine(device, 200)}`, reason ? `: ${oneLine(reason, 200)}` : ''];
  const place = targetText(silenceTarget('*', location, terms));
  const summary = `${by} silenced the alarm “${rule.label ?? rule.name}”${where}${place} ${time}${why}.${again} You can end this under Alerts.`;
  const event = problemEvent('', { site, state: 'firing', severity: 'warning', summary, sinceMs: atMs, atMs }, [
    JSON.stringify([rule.id, by, forMs, between, days, device + place, reason]),
  ]);
  const facts = { kind: 'silence', by, label: rule.label ?? rule.name } as const;
  const notification = { ...event.notification, silencedRule: rule.name, facts };
  // Marks the notice as a reminder to keep it out of the history, where it would appear as an alert that never ends.
  return { ...event, notification, isReminder: true, targets: contacts.map(contactTarget) };
}

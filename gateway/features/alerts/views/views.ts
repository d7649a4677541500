import type { ActiveAlert, AlertDeliveries, AlertEvent, AlertRule } from '../../../../core/protocol/index.ts';
import { matchesPattern } from '../../../../core/protocol/index.ts';
import type { UnitSystem } from '../../../../core/protocol/units/index.ts';
import { revisionOf } from '../../../collections/index.ts';
import type { EventRecord } from '../../notifications/index.ts';
import { ALERT_RULES } from '../collection.ts';
import {
  type Alert,
  isAboutSites,
  isClosed,
  isInForce,
  isSilenced,
  keyOf,
  type Notification,
  notificationOf,
  type Rule,
  selectorText,
  severityOf,
  subjectOf,
  whenFor,
} from '../core/index.ts';
import type { AlertState, Mirror } from '../state/mirror.ts';
import { currentOf, withCurrent } from './current.ts';
import { type Naming, plainWords } from './plain-words.ts';

/* Converts the alert state to API responses. Fields are copied by name, so that a rule's secret cannot leak. */

export interface HistoryQuery {
  rule?: string | undefined;
  /** A device name pattern, in which `*` matches any characters. */
  device?: string | undefined;
  limit: number;
  offset?: number;
  units?: UnitSystem | undefined;
}

export function ruleView(rule: Rule, warnings: string[], nowMs: number): AlertRule {
  const { name, when, forMs, selector, hysteresis, hasDefaultHysteresis, destinations, createdBy, createdAtMs } = rule;
  const silences = rule.silences.filter((silence) => isInForce(silence, nowMs));
  return {
    name,
    when,
    label: rule.label,
    until: rule.until,
    forMs,
    device: selectorText(selector),
    ...selector,
    where: selector.where?.slice(),
    hysteresis,
    hasDefaultHysteresis,
    destinations,
    silences,
    ...(rule.recurringSilences?.length && { recurringSilences: rule.recurringSilences, timeZone: rule.timeZone?.() }),
    severity: severityOf(rule),
    contacts: rule.contacts,
    notifiesScopes: rule.notifiesScopes || undefined,
    repeatMs: rule.repeatMs,
    ackForMs: rule.ackForMs,
    escalations: rule.escalations,
    createdBy,
    createdAtMs,
    warnings,
    revision: revisionOf(rule, ALERT_RULES),
  };
}

/** A flapping alert stays active after a recovery, until it has settled. */
export const isActive = (alert: Alert): boolean => !alert.end || (alert.flap?.state !== undefined && !isClosed(alert));

export function activeAlerts(mirror: AlertState, nowMs: number): ActiveAlert[] {
  const active: ActiveAlert[] = [];
  for (const rule of mirror.rules.values()) {
    for (const [key, alert] of mirror.alertsOf(rule)) {
      const { phase, sinceMs, firedAtMs, value, flap, ack, severity } = alert;
      const isFlapping = flap?.state !== undefined;
      if (phase === 'over' || !isActive(alert)) continue;
      active.push({
        rule: rule.name,
        ruleLabel: rule.label,
        ...subjectOf(key),
        ...(isFlapping && { isFlapping }),
        ...(isAboutSites(rule.when) && { isSite: true }),
        state: phase,
        sinceMs: Math.floor(sinceMs),
        value,
        ownWhen: whenFor(rule, subjectOf(key).device, rule),
        firedAtMs: firedAtMs && Math.floor(firedAtMs),
        isSilenced: isSilenced(rule, key, nowMs),
        severity: severity ?? severityOf(rule),
        ack,
      });
    }
  }
  return active.sort((a, b) => a.state.localeCompare(b.state) || b.sinceMs - a.sinceMs);
}

/** Describes an active alert in plain words, with the current value. If `atMs` is its start: with the first value, and no duration. */
export function activeText(
  active: ActiveAlert,
  mirror: AlertState,
  names: Naming,
  units: UnitSystem,
  atMs: number,
): string {
  const [rule, key] = [mirror.rules.get(active.rule) as Rule, keyOf(active)];
  const members: [string, Alert][] = [[key, mirror.alertsOf(rule).get(key) as Alert]];
  const flags = { isGroup: false, isSilenced: false, isReminder: false, remaining: 0 };
  const sent = notificationOf(rule, { state: 'firing', atMs, members, ...flags }, { id: '', site: '', names });
  const shown =
    atMs === active.sinceMs
      ? { ...sent, facts: { ...sent.facts, durationMs: undefined } }
      : withCurrent(sent, currentOf(rule, key, mirror, names), names);
  return plainWords(shown, names, units).text;
}

export function deliveriesOf({ head, queue }: Mirror): AlertDeliveries {
  const {
    sequence: _sequence,
    unarchived: _unarchived,
    remindersFullAtMs: _reminders,
    summaries: _summaries,
    ...counters
  } = head;
  return { queued: [...queue.values()].reduce((sum, { targets }) => sum + targets.length, 0), ...counters };
}

export function historyOf(
  events: EventRecord[],
  query: HistoryQuery,
  wordsOf?: (sent: Notification) => Partial<AlertEvent>,
): AlertEvent[] {
  return events
    .filter(({ isReminder, notification: { rule, device, devices, ack, escalatedTo } }) => {
      const isAbout = [device, ...devices].some((name) => matchesPattern(query.device ?? '*', name));
      return (!isReminder || ack || escalatedTo) && isAbout && (query.rule ?? rule) === rule;
    })
    .sort((a, b) => b.sequence - a.sequence)
    .slice(query.offset)
    .slice(0, query.limit)
    .map(({ notification: sent, isSilenced }) => {
      const { rule, device, atMs, value, metric, isMissing, isFlapping, count, summary, ack, escalatedTo } = sent;
      const head = { rule, device, state: sent.state === 'firing' ? 'firing' : 'resolved', atMs, value } as const;
      return {
        ...head,
        metric,
        isMissing,
        isFlapping,
        isEvent: sent.isEvent,
        count,
        summary,
        ack,
        escalatedTo,
        isSilenced,
        ...wordsOf?.(sent),
      };
    });
}

import { MINUTE_MS } from '../../../../core/base/time/units.ts';
import { utcOffsetMs } from '../../../../core/base/time/zones.ts';
import type { AlertSilence, RecurringSilence } from '../../../../core/protocol/alerts/alert-rules.ts';
import { isIn, isTargeted, type SilenceTarget, WEEKDAYS } from '../../../../core/protocol/alerts/alert-selection.ts';
import { matchesPattern } from '../../../../core/protocol/index.ts';
import type { NameChange } from '../../../collections/index.ts';
import { CLOCK_STEP_MS, type Rule } from './rule.ts';
import { withMovedTerms } from './selector.ts';
import { subjectOf } from './subject.ts';

const DAY_MINUTES = 1_440;
const EPOCH_WEEKDAY = WEEKDAYS.indexOf('thu');

export type Silences = Pick<Rule, 'silences' | 'recurringSilences' | 'timeZone' | 'factsOf'>;

/** `key`: a device, or the key of an alert. */
export function isSilenced(rule: Silences, key: string, nowMs: number): boolean {
  const { device } = subjectOf(key);
  const covers = (each: SilenceTarget): boolean =>
    isTargeted(each, device, each.location || each.where ? rule.factsOf?.(device) : undefined);
  return (
    rule.silences.some((each) => isInForce(each, nowMs) && covers(each)) ||
    (rule.recurringSilences?.some((each) => covers(each) && recursAt(each, nowMs, rule.timeZone?.())) ?? false)
  );
}

export function isSilencedThroughout(rule: Silences, key: string, fromMs: number, toMs: number): boolean {
  for (let atMs = fromMs; atMs < toMs; atMs += MINUTE_MS) if (!isSilenced(rule, key, atMs)) return false;
  return isSilenced(rule, key, toMs);
}

/** The targets of a user with a scope: single devices, and the whole locations that the scope lists. */
export const ownTargets = (devices: readonly string[], locations: readonly string[] = []): SilenceTarget[] => [
  ...devices.map((device) => ({ device })),
  ...locations.map((location) => ({ device: '*', location })),
];

/** Whether a silence is active. One that starts in the future was set by a wrong clock, and is ignored. */
export function isInForce({ sinceMs, untilMs }: AlertSilence, nowMs: number): boolean {
  return nowMs < untilMs && sinceMs < nowMs + CLOCK_STEP_MS;
}

/**
 * The silences that replace one after a rename or merge. A merge of devices extends only recurring ones, so that the silence of a broken
 * sensor or a spare does not mute the alarm afterwards.
 */
export function movedSilence<T extends SilenceTarget & { between?: string | undefined }>(
  given: T,
  change: Omit<NameChange, 'by'>,
): T[] {
  const [{ kind, from, to, replaced, keepsFrom }, { device }] = [change, given];
  if (replaced !== undefined && given.between === undefined) return [given];
  // Extending a `!=` term only narrows a silence, so a merge may do that too.
  const { where } = withMovedTerms(given, { ...change, isMerge: false });
  const silence = where === given.where ? given : { ...given, where };
  if (kind === 'location') {
    if (!isIn(from, silence.location)) return [silence];
    return [...(keepsFrom && !isIn(from, to) ? [silence] : []), { ...silence, location: to }];
  }
  const follows = replaced === to ? device === from : matchesPattern(device, from) && !matchesPattern(device, to);
  if (!follows) return [silence];
  return [...(device === from ? [] : [silence]), { ...silence, device: to }];
}

/** A window across midnight belongs to the day on which it starts. While the time zone is unknown, nothing is silenced. */
function recursAt({ between, days }: RecurringSilence, nowMs: number, timeZone: string | undefined): boolean {
  if (timeZone === undefined) return false;
  const [from = 0, to = 0] = between.split('-').map((time) => Number(time.slice(0, 2)) * 60 + Number(time.slice(3)));
  const minutes = Math.floor((nowMs + utcOffsetMs(timeZone, nowMs)) / MINUTE_MS) - from;
  const weekday = WEEKDAYS[(Math.floor(minutes / DAY_MINUTES) + EPOCH_WEEKDAY) % WEEKDAYS.length];
  const length = to > from ? to - from : to + DAY_MINUTES - from;
  return minutes % DAY_MINUTES < length && (days?.some((day) => day === weekday) ?? true);
}

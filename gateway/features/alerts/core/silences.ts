import type { AlertSilence, RecurringSilence } from '../../../../core/protocol/alerts/alert-rules.ts';
import { WEEKDAYS } from '../../../../core/protocol/alerts/alert-selection.ts';
import { utcOffsetMs } from '../../../../core/protocol/payload/timestamps.ts';
import { MINUTE_MS } from '../../../../core/time/units.ts';
import type { NameChange } from '../../../collections/index.ts';
import { CLOCK_STEP_MS, type Rule } from './rule.ts';
import { matches } from './selector.ts';
import { subjectOf } from './subject.ts';

const DAY_MINUTES = 1_440;
const EPOCH_WEEKDAY = WEEKDAYS.indexOf('thu');

export type Silences = Pick<Rule, 'silences' | 'recurringSilences' | 'timeZone'>;

/** `key`: a device, or the key of an alert. */
export function isSilenced(rule: Silences, key: string, nowMs: number): boolean {
  const covers = ({ device }: { device: string }): boolean => matches(device, subjectOf(key).device);
  return (
    rule.silences.some((each) => isInForce(each, nowMs) && covers(each)) ||
    (rule.recurringSilences?.some((each) => covers(each) && recursAt(each, nowMs, rule.timeZone?.())) ?? false)
  );
}

export function isSilencedThroughout(rule: Silences, key: string, fromMs: number, toMs: number): boolean {
  for (let atMs = fromMs; atMs < toMs; atMs += MINUTE_MS) if (!isSilenced(rule, key, atMs)) return false;
  return isSilenced(rule, key, toMs);
}

/** Whether a silence is active. One that starts in the future was set by a wrong clock, and is ignored. */
export function isInForce({ sinceMs = 0, untilMs }: AlertSilence, nowMs: number): boolean {
  return nowMs < untilMs && sinceMs < nowMs + CLOCK_STEP_MS;
}

/**
 * Whether a rename or merge extends a silence to the name `to`. A merge extends only recurring ones, so that the silence of a broken sensor
 * or a spare does not mute the alarm afterwards.
 */
export function followsMove(
  { device, between }: { device: string; between?: string | undefined },
  { from, to, replaced }: Pick<NameChange, 'from' | 'to' | 'replaced'>,
): boolean {
  if (replaced !== undefined && between === undefined) return false;
  return replaced === to ? device === from : matches(device, from) && !matches(device, to);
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

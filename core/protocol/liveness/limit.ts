import { DAY_MS, HOUR_MS, MINUTE_MS } from '../../base/time/units.ts';

/*
 * How long a sensor may be silent: 3.5 times its longest normal gap between readings. Only a gap of up to an hour, or the sensor's usual
 * interval, can be normal. So a measurement is missed within 3.5 hours, whatever its link has done before, unless its usual interval
 * is about that long.
 */

const GAPS_MISSED = 3.5;
export const NORMAL_GAP_MS_MAX = HOUR_MS;
/** Above this interval, a healthy sensor would pass the ceiling. An irregular one needs the wider margin. */
const SLOW_MS = { periodic: 3.25 * HOUR_MS, irregular: 2.75 * HOUR_MS };
/** `least` applies to every sensor. The others apply to one that does not report at regular intervals, by its kind of value. */
export const SILENCE_MS = {
  least: 3 * MINUTE_MS,
  continuous: GAPS_MISSED * NORMAL_GAP_MS_MAX,
  repeated: 26 * HOUR_MS,
  level: 8 * DAY_MS,
  held: Infinity,
  state: Infinity,
};
/** A solar inverter's sleep is expected after `needed` nights, if it begins within `shiftMs` of the same time of day as the last. */
const NIGHTS = { needed: 3, shiftMs: 3 * HOUR_MS, margin: 1.5 };

/** What has been learned about how often a sensor reports. It is saved in the device's replicated state. */
export interface Pace {
  /** The median gap between its readings, of which `gaps` were seen. Both are 0 until its second reading. */
  intervalMs: number;
  gaps: number;
  /** The longest gap that is common for it, as on a lossy link; 0 if that is the interval. */
  longMs: number;
  isPeriodic: boolean;
  /** Whether it also reports when nothing has changed. */
  repeats: boolean;
  /** Its last silence that was as long as a night, and how many such it has had in a row. */
  night?: { count: number; lengthMs: number; endMs: number };
}

export const UNKNOWN_PACE: Pace = { intervalMs: 0, gaps: 0, longMs: 0, isPeriodic: false, repeats: false };

/**
 * How long a value can stay the same, and so go unreported by firmware that sends only changes. A `continuous` measurement, such as a
 * temperature, keeps changing. A `level`, such as a meter's total, can rest for days; a `held` one is missed only if it was periodic.
 * A `state`, such as a shut door or a power of 0, can last for ever.
 */
export type ValueKind = 'continuous' | 'level' | 'held' | 'state';

/** The limit for a sensor whose readings are up to `gapMs` apart. */
export function limitForGapMs(gapMs: number): number {
  const mostMs = gapMs > SLOW_MS.periodic ? Infinity : SILENCE_MS.continuous;
  return Math.max(SILENCE_MS.least, Math.min(mostMs, GAPS_MISSED * gapMs));
}

/** May be infinite. */
export function learnedLimitMs({ intervalMs, longMs, isPeriodic, repeats }: Pace, kind: ValueKind): number {
  const limitMs = limitForGapMs(Math.max(intervalMs, Math.min(longMs, NORMAL_GAP_MS_MAX)));
  if (isPeriodic && (repeats || kind !== 'state')) return limitMs;
  // A run of long, irregular gaps is a bad link rather than a slow sensor.
  if (kind === 'continuous' && intervalMs < SLOW_MS.irregular) return SILENCE_MS.continuous;
  return Math.max(GAPS_MISSED * intervalMs, SILENCE_MS[repeats && kind !== 'continuous' ? 'repeated' : kind]);
}

/** How long an inverter that last reported at `seenMs` may sleep; 0 if no night is expected then. */
export function sleepMs({ night }: Pace, seenMs: number): number {
  if (night === undefined || night.count < NIGHTS.needed) return 0;
  const shiftMs = Math.abs(seenMs - (night.endMs - night.lengthMs)) % DAY_MS;
  return Math.min(shiftMs, DAY_MS - shiftMs) < NIGHTS.shiftMs ? Math.min(NIGHTS.margin * night.lengthMs, DAY_MS) : 0;
}

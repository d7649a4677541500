import { DAY_MS, HOUR_MS } from '../../../../core/time/units.ts';

/*
 * Damps an alert that fires again soon after its recovery. That firing says that the alert is flapping, and the next notification
 * has the state in which it settles, by lasting three times the longest swing so far. A firing is never held back.
 *
 * Missing data is damped likewise, but for longer: a sensor with two outages in a week keeps dropping out, until it has been steady for a day.
 */

export interface Flap {
  /** The time of the last breach or recovery. During a dropout, the time of the last reading. */
  atMs: number;
  /** The longest recent time between a breach and a recovery, or the reverse. */
  swingMs: number;
  /** How long the present state must last to count as settled. */
  holdMs: number;
  /** How long a recovery is remembered. Without it, the rule's window applies. */
  windowMs?: number | undefined;
  /** `due`: the alert has begun to flap. `reported`: that was notified. */
  state?: 'due' | 'reported' | undefined;
  /** The value is back within its limit, but not past the hysteresis. That time does not count towards a lasting breach. */
  isInBand?: boolean;
  isDropout?: true;
  /** For dropouts: the start of the last long silence that was notified. */
  remindedOfMs?: number;
}

export const FLAP_WINDOW_MS = { threshold: 900_000, state: 30_000, dropout: 7 * DAY_MS };
/**
 * The window of a sensor slower than `intervalMsMin` lasts for this many of its `intervals`, but ends before a daily event recurs. Its
 * all-clear waits that long. A breach is confirmed after `breachIntervals`, so that flapping does not hide a real failure.
 */
const SLOW = { intervalMsMin: 90_000, intervals: 80, msMax: 20 * HOUR_MS, breachIntervals: 6 };
const HOLD_MS_MIN = 10_000;

/** Undefined if the rule's own window applies. */
export function flapWindowOf(ruleWindowMs: number, intervalMs = 0): number | undefined {
  const isSlow = ruleWindowMs === FLAP_WINDOW_MS.threshold && intervalMs > SLOW.intervalMsMin;
  return isSlow ? Math.min(SLOW.intervals * intervalMs, SLOW.msMax) : undefined;
}

/** Notes a breach or a recovery. Undefined once the alert has been steady for its window. */
export function swung(flap: Flap | undefined, atMs: number, ruleWindowMs = 0, isRecovery = false): Flap | undefined {
  const { windowMs = ruleWindowMs } = flap ?? {};
  if (flap === undefined || (flap.state === undefined && Math.abs(atMs - flap.atMs) > windowMs)) return undefined;
  if (flap.isDropout) return { ...flap, atMs, holdMs: DAY_MS };
  const swingMs = Math.max(flap.swingMs, Math.round(atMs - flap.atMs));
  const slowMs = flap.windowMs && (isRecovery ? windowMs : (windowMs * SLOW.breachIntervals) / SLOW.intervals);
  const holdMs = slowMs ?? Math.min(Math.max(3 * swingMs, HOLD_MS_MIN), windowMs);
  return { ...flap, atMs, isInBand: false, swingMs, holdMs };
}

/** Whether a slow sensor's flapping alert has gone from a breach into the hysteresis band, or the reverse. */
export function crossesLimit(flap: Flap | undefined, level: string): boolean {
  const isSlow = flap?.state !== undefined && !flap.isDropout && flap.windowMs !== undefined;
  return isSlow && level === (flap.isInBand ? 'breach' : 'band');
}

export function isSteady(flap: Flap | undefined, nowMs: number): boolean {
  return flap === undefined || Math.abs(nowMs - flap.atMs) >= flap.holdMs;
}

export function dropoutAt(atMs: number): Flap {
  return { atMs, swingMs: 0, holdMs: DAY_MS, windowMs: FLAP_WINDOW_MS.dropout, isDropout: true };
}

/** When the present silence of an alert about missing data began. */
export function silentSinceMs({ flap, sinceMs }: { flap?: Flap | undefined; sinceMs: number }): number {
  return flap?.isDropout ? flap.atMs : sinceMs;
}

/** Whether a silence is due to be notified at `atMs`: the first that lasts a day, and any later one that lasts a week. */
export function isLongDropout(flap: Flap | undefined, atMs: number): boolean {
  if (!flap?.isDropout || flap.remindedOfMs === flap.atMs) return false;
  return atMs - flap.atMs >= (flap.remindedOfMs === undefined ? DAY_MS : FLAP_WINDOW_MS.dropout);
}

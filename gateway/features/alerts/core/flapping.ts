import { DAY_MS, HOUR_MS } from '../../../../core/base/time/units.ts';
import { SILENCE_MS } from '../../../../core/protocol/liveness/index.ts';
import type { Condition } from './condition.ts';

/*
 * Damps an alert that fires again soon after its recovery. That firing says that the alert is flapping, and the next notification
 * has the state in which it settles, by lasting three times the longest swing so far.
 *
 * Missing data is damped likewise, but for longer: a sensor with two outages in a week keeps dropping out, until it has been steady for a day.
 * Only its short outages are muted meanwhile.
 */

export interface Flap {
  /** The time of the last breach or recovery. During a dropout, the time of the last reading. */
  atMs: number;
  /** The longest recent time between a breach and a recovery, or the reverse. For dropouts, the longest outage. */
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
 * all-clear waits that long, unless the breach has lasted for `breachIntervals`. A breach itself is notified as soon as a fast sensor's.
 */
const SLOW = { intervalMsMin: 90_000, intervals: 80, msMax: 20 * HOUR_MS, breachIntervals: 6 };
/** A breach is beyond doubt at this many times the hysteresis past its limit or, without a hysteresis, this fraction of the limit. */
const FAR = { margins: 3, fraction: 0.2 };
const HOLD_MS_MIN = 10_000;

const breachHoldMs = (windowMs: number): number => (windowMs * SLOW.breachIntervals) / SLOW.intervals;

/** Undefined if the rule's own window applies, as when its duration `forMs` already damps the sensor. */
export function flapWindowOf(ruleWindowMs: number, forMs: number, intervalMs = 0): number | undefined {
  const windowMs = Math.min(SLOW.intervals * intervalMs, SLOW.msMax);
  const isScaled = ruleWindowMs === FLAP_WINDOW_MS.threshold && intervalMs > SLOW.intervalMsMin;
  return isScaled && breachHoldMs(windowMs) > 2 * forMs ? windowMs : undefined;
}

/** Notes a breach or a recovery. Undefined once the alert has been steady for its window. */
export function swung(flap: Flap | undefined, atMs: number, ruleWindowMs = 0, isRecovery = false): Flap | undefined {
  const { windowMs = ruleWindowMs } = flap ?? {};
  if (flap === undefined || (flap.state === undefined && Math.abs(atMs - flap.atMs) > windowMs)) return undefined;
  if (flap.isDropout)
    return { ...flap, atMs, swingMs: Math.max(flap.swingMs, isRecovery ? Math.round(atMs - flap.atMs) : 0) };
  const swingMs = Math.max(flap.swingMs, Math.round(atMs - flap.atMs));
  const slowMs = flap.windowMs && (isRecovery ? windowMs : Math.min(breachHoldMs(windowMs), FLAP_WINDOW_MS.threshold));
  const holdMs = slowMs ?? Math.min(Math.max(3 * swingMs, HOLD_MS_MIN), windowMs);
  return { ...flap, atMs, isInBand: false, swingMs, holdMs };
}

const isSlow = (flap: Flap | undefined): boolean => flap?.windowMs !== undefined && !flap.isDropout;

/** Whether a slow sensor's breach has lasted long enough to be notified, but not to end the damping. */
export function isBrief(flap: Flap | undefined, atMs: number): boolean {
  if (!isSlow(flap) || flap?.holdMs !== FLAP_WINDOW_MS.threshold) return false;
  return atMs - flap.atMs < breachHoldMs(flap.windowMs as number);
}

/** Whether a slow sensor's flapping alert has gone from a breach into the hysteresis band, or the reverse. */
export function crossesLimit(flap: Flap | undefined, level: string): boolean {
  return isSlow(flap) && flap?.state !== undefined && level === (flap.isInBand ? 'breach' : 'band');
}

export function crossed(flap: Flap, atMs: number, level: string): Flap {
  return { ...flap, atMs, isInBand: level === 'band', holdMs: Math.min(flap.holdMs, FLAP_WINDOW_MS.threshold) };
}

/** A slow sensor's breach that fires an alert has just been notified, so the notice that it lasts is not urgent. */
export function notified(flap: Flap): Flap {
  return isSlow(flap) ? { ...flap, holdMs: breachHoldMs(flap.windowMs as number) } : flap;
}

/** Whether a slow sensor's flapping alert has breached again for less than the rule's duration. */
export function isUnconfirmed(flap: Flap | undefined, forMs: number, nowMs: number): boolean {
  return isSlow(flap) && flap?.state !== undefined && Math.abs(nowMs - flap.atMs) < forMs;
}

/** Whether a slow sensor's damped alert has a breach so far past its limit that it must not wait. */
export function isFarBreach(
  { condition, hysteresis, forMs }: { condition: Condition; hysteresis?: number; forMs: number },
  flap: Flap | undefined,
  { level, value }: { level: string; value?: unknown },
): boolean {
  if (!isSlow(flap) || level !== 'breach' || condition.kind !== 'threshold') return false;
  if (flap?.state === undefined || flap.holdMs <= forMs) return false;
  return condition.checks.every(({ limit, hysteresis: usual }) => {
    const margin = FAR.margins * (hysteresis || usual) || FAR.fraction * Math.abs(Number(limit));
    return !(Math.abs(Number(value) - Number(limit)) <= margin);
  });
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

/** Whether a silence is too long to be muted, and has yet to be notified. */
export function isLongDropout(flap: Flap, silentMs: number): boolean {
  return flap.isDropout === true && flap.remindedOfMs !== flap.atMs && silentMs >= SILENCE_MS.continuous;
}

/*
 * Damps an alert that fires again soon after its recovery. That firing says that the alert is flapping, and the next notification
 * has the state in which it settles, by lasting three times the longest swing so far.
 * A firing is never held back.
 */

export interface Flap {
  /** The time of the last breach or recovery. */
  atMs: number;
  /** The longest recent time between a breach and a recovery, or the reverse. */
  swingMs: number;
  /** How long the present state must last to count as settled. */
  holdMs: number;
  /** `due`: the alert has begun to flap. `reported`: that was notified. */
  state?: 'due' | 'reported' | undefined;
}

export const FLAP_WINDOW_MS = { threshold: 900_000, state: 30_000 };
const HOLD_MS_MIN = 10_000;

/** Notes a breach or a recovery. Undefined once the alert has been steady for `windowMs`. */
export function swung(flap: Flap | undefined, atMs: number, windowMs = 0): Flap | undefined {
  if (flap === undefined || (flap.state === undefined && Math.abs(atMs - flap.atMs) > windowMs)) return undefined;
  const swingMs = Math.max(flap.swingMs, Math.round(atMs - flap.atMs));
  return { ...flap, atMs, swingMs, holdMs: Math.min(Math.max(3 * swingMs, HOLD_MS_MIN), windowMs) };
}

export function isSteady(flap: Flap | undefined, nowMs: number): boolean {
  return flap === undefined || Math.abs(nowMs - flap.atMs) >= flap.holdMs;
}

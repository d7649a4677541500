/*
 * Statistics are kept by minutes for an hour, and by ten minutes for a day. A reading belongs to the window of its own stamp, so that what
 * comes late, after an outage, stands where it belongs. What is older than a day is the store's to tell.
 */

const MINUTE_MS = 60_000;
export const FINE_MS = MINUTE_MS;
export const COARSE_MS = 10 * MINUTE_MS;
export const FINE_KEPT_MS = 60 * MINUTE_MS;
export const COARSE_KEPT_MS = 24 * 60 * MINUTE_MS;

export interface Window {
  startMs: number;
  spanMs: number;
}

/** The window that a reading of that time is counted in now; undefined when it is too old. Returns `last` if that is the one. */
export function windowOf(tsMs: number, nowMs: number, last?: Window): Window | undefined {
  if (tsMs < nowMs - COARSE_KEPT_MS) return undefined;
  const spanMs = isAged(startOf(tsMs, COARSE_MS), nowMs) ? COARSE_MS : FINE_MS;
  const startMs = startOf(tsMs, spanMs);
  return last?.startMs === startMs && last.spanMs === spanMs ? last : { startMs, spanMs };
}

/** The window that a finer one goes into once all of the coarser is old enough; undefined before, and for coarse ones. */
export function coarserOf({ startMs, spanMs }: Window, nowMs: number): Window | undefined {
  const coarse = { startMs: startOf(startMs, COARSE_MS), spanMs: COARSE_MS };
  return spanMs < COARSE_MS && isAged(coarse.startMs, nowMs) ? coarse : undefined;
}

export function isExpired({ startMs, spanMs }: Window, nowMs: number): boolean {
  return startMs + spanMs <= nowMs - COARSE_KEPT_MS;
}

/** Places for the windows of a span: more than are kept of it at once. */
const PLACES = { m: { spanMs: FINE_MS, count: 128 }, t: { spanMs: COARSE_MS, count: 256 } } as const;

/** Which of its span it is, counted from 1970. */
export function nthOf({ startMs, spanMs }: Window): number {
  return startMs / spanMs;
}

/** Where it lies in the shared state, by turns with others of its span. */
export function placeOf(window: Window): string {
  const kind = window.spanMs === FINE_MS ? 'm' : 't';
  return `${kind}${nthOf(window) % PLACES[kind].count}`;
}

/** Undefined when the nth window does not lie there. */
export function windowAt(place: string, nth: number): Window | undefined {
  const spanMs = place.startsWith('m') ? FINE_MS : COARSE_MS;
  const window = { startMs: nth * spanMs, spanMs };
  return placeOf(window) === place ? window : undefined;
}

function startOf(tsMs: number, spanMs: number): number {
  return Math.floor(tsMs / spanMs) * spanMs;
}

function isAged(coarseStartMs: number, nowMs: number): boolean {
  return coarseStartMs + COARSE_MS <= nowMs - FINE_KEPT_MS;
}

import { MINUTE_MS } from '../../../core/base/time/units.ts';

/*
 * Statistics use one-minute windows for an hour, and ten-minute windows for a day. A reading is counted by its own timestamp, so
 * late readings land in the right window.
 */

const FINE_MS = MINUTE_MS;
export const COARSE_MS = 10 * MINUTE_MS;
const FINE_KEPT_MS = 60 * MINUTE_MS;
export const COARSE_KEPT_MS = 24 * 60 * MINUTE_MS;

export interface Window {
  startMs: number;
  spanMs: number;
}

/** The window for a timestamp; undefined if it is too old. Reuses `last` if that matches. */
export function windowOf(tsMs: number, nowMs: number, last?: Window): Window | undefined {
  if (tsMs < nowMs - COARSE_KEPT_MS) return undefined;
  const spanMs = isAged(startOf(tsMs, COARSE_MS), nowMs) ? COARSE_MS : FINE_MS;
  const startMs = startOf(tsMs, spanMs);
  return last?.startMs === startMs && last.spanMs === spanMs ? last : { startMs, spanMs };
}

/** The ten-minute window that a one-minute window is old enough to merge into; undefined if it is too recent or already ten minutes. */
export function coarserOf({ startMs, spanMs }: Window, nowMs: number): Window | undefined {
  const coarse = { startMs: startOf(startMs, COARSE_MS), spanMs: COARSE_MS };
  return spanMs < COARSE_MS && isAged(coarse.startMs, nowMs) ? coarse : undefined;
}

export function isExpired({ startMs, spanMs }: Window, nowMs: number): boolean {
  return startMs + spanMs <= nowMs - COARSE_KEPT_MS;
}

/** The ring of reusable CRDT keys for each window size. Each ring has more keys than the number of windows kept. */
const PLACES = { m: { spanMs: FINE_MS, count: 128 }, t: { spanMs: COARSE_MS, count: 256 } } as const;

/** The window's number since 1970. */
export function nthOf({ startMs, spanMs }: Window): number {
  return startMs / spanMs;
}

/** The window's slot in the ring buffer of reusable CRDT keys for its window size. */
export function placeOf(window: Window): string {
  const kind = window.spanMs === FINE_MS ? 'm' : 't';
  return `${kind}${nthOf(window) % PLACES[kind].count}`;
}

/** The nth time window since 1970; undefined if it does not map to the ring buffer slot `place`. */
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

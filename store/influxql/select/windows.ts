import { TIME_MAX_NS, TIME_MIN_NS } from '../plan/index.ts';
import { zoneOffsetNs } from '../time-zone.ts';
import type { Options } from './options.ts';

export interface Window {
  startNs: bigint;
  /** Exclusive. */
  endNs: bigint;
}

type Grid = Pick<Options, 'interval' | 'timeZone' | 'fromNs' | 'toNs'>;

/**
 * A timestamp's window; the whole range without GROUP BY time. Windows follow local time, so a day starts at midnight and has 23
 * or 25 hours at a DST change.
 */
export function windowOf(grid: Grid, timeNs: bigint): Window {
  const { interval, timeZone } = grid;
  if (interval === undefined) return { startNs: grid.fromNs, endNs: grid.toNs + 1n };
  const { lengthNs, offsetNs } = interval;
  const at = timeNs - offsetNs;
  const zone = offsetAt(timeZone, at);
  const into = modulo(at + zone, lengthNs);
  let startNs = TIME_MIN_NS + into >= at ? TIME_MIN_NS : at - into;
  let endNs = TIME_MAX_NS - (lengthNs - into) <= at ? TIME_MAX_NS : at + lengthNs - into;
  if (timeZone !== undefined) {
    // Also checks the instant before, in case the window starts with a repeated hour.
    const [startZone, zoneBefore] = [offsetAt(timeZone, startNs), offsetAt(timeZone, startNs - 1n)];
    const startChange = zone - (zoneBefore > startZone ? zoneBefore : startZone);
    if (magnitude(startChange) < lengthNs) startNs += startChange;
    const endZone = offsetAt(timeZone, endNs);
    const endChange = zone - endZone;
    // Repeated hours belong to the window before the DST change, skipped hours to the one after.
    const applies = endChange > 0n || offsetAt(timeZone, endNs + endChange) === endZone;
    if (magnitude(endChange) < lengthNs && applies) endNs += endChange;
  }
  return { startNs: startNs + offsetNs, endNs: endNs + offsetNs };
}

/** A window, the arguments that it was computed for, and the window that was needed next. */
type Visit = Window & { timeNs?: bigint; timeZone?: string | undefined; next?: Visit | undefined };
const visits = new WeakMap<object, Visit>();

/** A cached `windowOf` for one series' timestamps. It reuses the windows computed for the previous series, which are usually equal. */
export function windowCursor(grid: Grid): (timeNs: bigint) => Window {
  const { timeZone } = grid;
  const start = visits.getOrInsertComputed(grid.interval ?? grid, (): Visit => ({ startNs: 1n, endNs: 0n }));
  let at = start;
  return (timeNs) => {
    if (timeNs < at.endNs) {
      if (timeNs >= at.startNs) return at;
      at = start;
    }
    if (at.next?.timeNs !== timeNs || at.next.timeZone !== timeZone) {
      const { startNs, endNs } = windowOf(grid, timeNs);
      at.next = { startNs, endNs, timeNs, timeZone, next: at.next?.next };
    }
    at = at.next;
    return at;
  };
}

export function offsetAt(timeZone: string | undefined, timeNs: bigint): bigint {
  return timeZone === undefined ? 0n : zoneOffsetNs(timeZone, timeNs);
}

export function magnitude(value: bigint): bigint {
  return value < 0n ? -value : value;
}

function modulo(value: bigint, divisor: bigint): bigint {
  const rest = value % divisor;
  return rest < 0n ? rest + divisor : rest;
}

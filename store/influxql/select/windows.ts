import { TIME_MAX_NS, TIME_MIN_NS } from '../plan/index.ts';
import { zoneOffsetNs } from '../time-zone.ts';
import type { Options } from './options.ts';

export interface Window {
  startNs: bigint;
  /** Does not belong to it. */
  endNs: bigint;
}

type Grid = Pick<Options, 'interval' | 'timeZone' | 'fromNs' | 'toNs'>;

/**
 * The window of a stamp; without GROUP BY time that is the whole range. Windows follow the clocks of the zone, so a day
 * starts at its midnight and has 23 or 25 hours when the clocks are changed.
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
    // Just before it is the same window when it begins with the hour that the clocks repeat.
    const [startZone, zoneBefore] = [offsetAt(timeZone, startNs), offsetAt(timeZone, startNs - 1n)];
    const startChange = zone - (zoneBefore > startZone ? zoneBefore : startZone);
    if (magnitude(startChange) < lengthNs) startNs += startChange;
    const endZone = offsetAt(timeZone, endNs);
    const endChange = zone - endZone;
    // Hours that the clocks repeat belong to the window before the change, hours that they skip to the one after it.
    const applies = endChange > 0n || offsetAt(timeZone, endNs + endChange) === endZone;
    if (magnitude(endChange) < lengthNs && applies) endNs += endChange;
  }
  return { startNs: startNs + offsetNs, endNs: endNs + offsetNs };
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

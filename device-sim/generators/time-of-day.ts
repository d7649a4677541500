import { DAY_MS } from '../../core/base/time/index.ts';
import { utcOffsetMs } from '../../core/base/time/zones.ts';
import { hoursOf } from './shapes.ts';

/** The hour of the day, from 0 to below 24, at a time in ms after the fleet's start. */
export type HourAt = (elapsedMs: number) => number;

/** Counts from `startHour` if it is set. Otherwise follows the clock in `timeZone` (default UTC), with its daylight saving time. */
export function timeOfDay(
  { startHour, timeZone = 'UTC' }: { startHour?: number | undefined; timeZone?: string | undefined },
  startWallMs: number,
): HourAt {
  if (startHour !== undefined) return (elapsedMs) => (startHour + hoursOf(elapsedMs)) % 24;
  return (elapsedMs) => {
    const wallMs = startWallMs + elapsedMs;
    return hoursOf((wallMs + utcOffsetMs(timeZone, wallMs)) % DAY_MS);
  };
}

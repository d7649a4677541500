import { LatticeError, phrase } from '../base/errors/index.ts';
import { bucketStart, DAY_MS, HOUR_MS, parseDuration } from '../base/time/index.ts';
import { utcOffsetMs } from '../base/time/zones.ts';
import { zonedToUtcMs } from '../protocol/payload/timestamps.ts';
import { ALL_TIME, type TimeRange } from './selection.ts';

// biome-ignore lint/style/noRestrictedGlobals: calendar arithmetic, which reads no clock
const Calendar = Date;
/** A quarter of an hour. Time zones change their UTC offset only at multiples of this. */
export const QUARTER_MS = 900_000;
/** Weeks start on Monday; 1970 started on a Thursday. */
const MONDAY_MS = 4 * DAY_MS;
const WIDTH_MS_MAX = 70_000 * DAY_MS;
const EXACT_CUT_MS_MAX = 3 * DAY_MS;
const NAMED = new Map(Object.entries({ hour: '1h', day: '1d', week: '1w', month: '1mo', year: '1y' }));

/** Consecutive periods of local time, such as days. */
export interface Periods {
  at(timeMs: number): TimeRange;
  /** Periods consist of whole steps of this length in UTC, so a store can aggregate by step. */
  stepMs: number;
  /** The usual length; a day for months. */
  widthMs: number;
}

/** `every` is such as 15m, 1h, 1d, 1w or 1mo. Throws USAGE. */
export function periodsOf(every: string, timeZone: string): Periods {
  const text = NAMED.get(every) ?? every;
  // Months and years follow the calendar here, so that `1y` is not 365 days.
  const [, amount = 0, years] = /^\s*([1-9]\d{0,3})\s*(?:mo|months?|(y|years?))\s*$/i.exec(text) ?? [];
  const months = Number(amount) * (years ? 12 : 1);
  const widthMs = months > 0 ? DAY_MS : parseDuration(text);
  const isEven = widthMs % 1_000 === 0 && (DAY_MS % widthMs === 0 || widthMs % DAY_MS === 0);
  if (!(isEven && widthMs > 0 && widthMs <= WIDTH_MS_MAX)) {
    const forms = 'an even part of a day, such as 15m, 1h or 6h, or whole days: 1d, 1w, 1mo, 1y';
    throw new LatticeError('USAGE', phrase`--every ${JSON.stringify(every)} must be ${forms}.`);
  }
  const offsetAt = (timeMs: number): number => utcOffsetMs(timeZone, timeMs);
  const offsets = Array.from({ length: 100 }, (_, half) => offsetAt(Calendar.UTC(1990, 6 * half)));
  const fits = (stepMs: number): boolean => [widthMs, ...offsets].every((ms) => ms % stepMs === 0);
  const stepMs = [HOUR_MS, QUARTER_MS, 60_000].find(fits) ?? 1_000;

  /** An hour that daylight saving repeats is two periods. A change of half an hour cuts its period short. */
  const short = (timeMs: number): TimeRange => {
    const offsetMs = offsetAt(timeMs);
    let fromMs = bucketStart(timeMs + offsetMs, widthMs) - offsetMs;
    let toMs = fromMs + widthMs;
    while (offsetAt(fromMs) !== offsetMs) fromMs = bucketStart(fromMs, QUARTER_MS) + QUARTER_MS;
    while (offsetAt(toMs - 1) !== offsetMs) toMs = bucketStart(toMs - 1, QUARTER_MS);
    return { fromMs, toMs };
  };
  const startOf = (index: number): number =>
    zonedToUtcMs(months > 0 ? Calendar.UTC(1970, index * months) : MONDAY_MS + index * widthMs, timeZone, -9e15);
  const long = (timeMs: number): TimeRange => {
    let index = Math.floor(months > 0 ? timeMs / (months * 30.436875 * DAY_MS) : (timeMs - MONDAY_MS) / widthMs);
    while (startOf(index) > timeMs) index--;
    while (startOf(index + 1) <= timeMs) index++;
    return { fromMs: startOf(index), toMs: startOf(index + 1) };
  };
  return { at: widthMs <= HOUR_MS ? short : long, stepMs, widthMs };
}

/** Widens a range to whole periods. */
export function widened({ fromMs, toMs }: TimeRange, periods: Periods | undefined): TimeRange {
  return {
    fromMs: periods && fromMs > ALL_TIME.fromMs ? Math.max(ALL_TIME.fromMs, periods.at(fromMs).fromMs) : fromMs,
    toMs: periods && toMs < ALL_TIME.toMs ? Math.min(ALL_TIME.toMs, periods.at(toMs - 1).toMs) : toMs,
  };
}

/** The range of `count` periods, the last of which contains `timeMs`. */
export function lastPeriods(periods: Periods, count: number, timeMs: number): TimeRange {
  const range = periods.at(timeMs);
  for (let left = count - 1; left > 0 && range.fromMs > 0; left--) range.fromMs = periods.at(range.fromMs - 1).fromMs;
  return range;
}

/** Splits the periods in which a range starts and ends, so that the range consists of whole periods. */
export function cutAt(periods: Periods, { fromMs, toMs }: TimeRange): Periods {
  // Finer steps than a quarter of an hour would have a long range read reading by reading.
  const finest = toMs - fromMs > EXACT_CUT_MS_MAX ? QUARTER_MS : 1;
  const stepMs = [HOUR_MS, QUARTER_MS, 60_000, 1_000, 1].find(
    (ms) => ms <= finest || (fromMs % ms === 0 && toMs % ms === 0),
  );
  const at = (timeMs: number): TimeRange => {
    const own = periods.at(timeMs);
    return {
      fromMs: Math.max(own.fromMs, ...[fromMs, toMs].filter((ms) => ms <= timeMs)),
      toMs: Math.min(own.toMs, ...[fromMs, toMs].filter((ms) => ms > timeMs)),
    };
  };
  return { ...periods, at, stepMs: Math.min(periods.stepMs, stepMs ?? 1) };
}

import { LatticeError } from '../../../core/base/errors/index.ts';
import { DAY_MS } from '../../../core/base/time/index.ts';
import { utcOffsetMs } from '../../../core/base/time/zones.ts';
import { ALL_TIME, clipped, type Periods, periodsOf, type TimeRange } from '../../../core/history/index.ts';
import { zonedToUtcMs } from '../../../core/protocol/payload/timestamps.ts';

const BARS = { day: '1h', month: '1d', year: '1mo' };
const DAYS_MAX = 1_100;
const DAILY_BARS_MAX = 65;

/** A period of whole days. Only consumption before `untilMs` is included, which may be earlier than the period's end. */
export interface Window extends TimeRange {
  untilMs: number;
  every: string;
  bars: Periods;
  startsMs: number[];
}

/**
 * Returns the period that contains `atMs`, and the previous one. If the first is still in progress, the previous one is cut off at the
 * matching date and time of day, so that the two are comparable.
 */
export function windowsOf(period: keyof typeof BARS, atMs: number, timeZone: string, nowMs: number): [Window, Window] {
  const [periods, bars] = [periodsOf(period, timeZone), periodsOf(BARS[period], timeZone)];
  const current = windowOf(periods.at(atMs), nowMs, BARS[period], bars);
  const whole = windowOf(periods.at(current.fromMs - 1), nowMs, BARS[period], bars);
  if (nowMs >= current.toMs || nowMs < current.fromMs) return [current, whole];
  // Years are matched by month, so that a leap day does not shift the date.
  const month = current.startsMs.findLastIndex((ms) => ms <= nowMs);
  const [own, other] =
    period === 'year' ? [bars.at(nowMs), bars.at(whole.startsMs[month] as number)] : [current, whole];
  const local = (ms: number): number => ms + utcOffsetMs(timeZone, ms);
  // Rounds the shift, since a day starts at 01:00 where daylight saving begins at midnight.
  const shiftMs = Math.round((local(own.fromMs) - local(other.fromMs)) / periods.widthMs) * periods.widthMs;
  const endMs = Math.min(other.toMs, zonedToUtcMs(local(nowMs) - shiftMs, timeZone));
  return [current, windowOf(whole, endMs, BARS[period], bars)];
}

/** Like `windowsOf`, for the days between two local midnights and as many days before them. Throws USAGE. */
export function windowsBetween({ fromMs, toMs }: TimeRange, timeZone: string, nowMs: number): [Window, Window] {
  const days = Math.round((toMs - fromMs) / DAY_MS);
  if (days < 1 || days > DAYS_MAX)
    throw new LatticeError('USAGE', `A period must end after it starts, and last at most ${DAYS_MAX} days.`);
  const every = BARS[days === 1 ? 'day' : days <= DAILY_BARS_MAX ? 'month' : 'year'];
  const bars = periodsOf(every, timeZone);
  const earlierMs = periodsOf('1d', timeZone).at(fromMs - (days - 0.5) * DAY_MS).fromMs;
  const endMs = zonedToUtcMs(nowMs + utcOffsetMs(timeZone, nowMs) - days * DAY_MS, timeZone);
  return [
    windowOf({ fromMs, toMs }, nowMs, every, bars),
    windowOf({ fromMs: earlierMs, toMs: fromMs }, endMs, every, bars),
  ];
}

/** Splits the period that contains `edgeMs` in two. */
export function splitAt(periods: Periods, edgeMs: number): Periods {
  return {
    ...periods,
    at: (ms) => clipped(periods.at(ms), { ...ALL_TIME, [ms < edgeMs ? 'toMs' : 'fromMs']: edgeMs }),
  };
}

function windowOf({ fromMs, toMs }: TimeRange, endMs: number, every: string, bars: Periods): Window {
  const startsMs: number[] = [];
  for (let ms = fromMs; ms < toMs; ms = bars.at(ms).toMs) startsMs.push(ms);
  return {
    fromMs,
    toMs,
    untilMs: Math.max(fromMs, Math.min(endMs, toMs)),
    every,
    bars: splitAt(bars, fromMs),
    startsMs,
  };
}

import { LatticeError, phrase } from '../../base/errors/index.ts';
import { HOUR_MS } from '../../base/time/units.ts';
import type { Periods } from '../periods.ts';
import { ALL_TIME, type TimeRange } from '../selection.ts';
import type { Source } from '../source.ts';
import type { FieldRange } from '../summaries.ts';
import { type Stretch, stretchesOf } from './stretches.ts';

/** Limits the number of empty periods in a gap, since each costs work although it has no data. */
const GAP_PERIODS_MAX = 1_000_000;

/** `sign` is 1 for the time above the value, and -1 for the time below it. */
export interface Limit {
  value: number;
  sign: number;
}

interface LimitTotals extends TimeRange {
  /** For each limit: the time beyond it, and the integral of the distance to it. */
  beyond: (Limit & { hours: number; degreeDays: number })[];
  knownHours: number;
  /** The hours in which the value is unknown, excluding the future. */
  gapHours: number;
  isEstimated: boolean;
}

/**
 * Yields the time beyond each limit for every period up to now, including periods without readings. If the range has no start, only the
 * periods from the first known value to the last are yielded.
 */
export async function* limitTotals(
  source: Source,
  series: FieldRange & { limits: Limit[] },
  periods: Periods,
  nowMs: number,
): AsyncGenerator<LimitTotals> {
  let open: LimitTotals | undefined;
  let atMs = series.fromMs;
  for await (const stretches of stretchesUntilNow(source, series, nowMs)) {
    for (const stretch of stretches) {
      if (atMs === ALL_TIME.fromMs) atMs = stretch.fromMs;
      const endMs = Math.min(stretch.toMs, series.toMs);
      if (endMs - atMs > GAP_PERIODS_MAX * periods.widthMs)
        throw new LatticeError('QUERY_LIMIT', phrase`Over a million periods have no readings; use a longer --every.`);
      for (; atMs < endMs; atMs = Math.min(endMs, open.toMs)) {
        if (open === undefined || atMs >= open.toMs) {
          if (open !== undefined) yield open;
          const { fromMs, toMs } = periods.at(atMs);
          const beyond = series.limits.map((limit) => ({ ...limit, hours: 0, degreeDays: 0 }));
          const gapHours = Math.max(0, Math.min(toMs, nowMs) - fromMs) / HOUR_MS;
          open = { fromMs, toMs, beyond, knownHours: 0, gapHours, isEstimated: false };
        }
        const hours = (Math.min(endMs, open.toMs) - Math.max(atMs, stretch.fromMs)) / HOUR_MS;
        if (hours > 0 && 'mean' in stretch) add(open, stretch, hours);
      }
    }
  }
  if (open !== undefined) yield open;
}

function add(totals: LimitTotals, { min, mean, max, isAssumed }: Stretch, hours: number): void {
  // A rollup has no individual values, so model them as two uniform distributions: from `min` to `mean`, and from `mean` to `max`. The
  // weights are chosen so that the two together average to `mean`.
  const lower = { low: min, high: mean, weight: (max - mean) / (max - min) || 0 };
  const spreads = [lower, { low: mean, high: max, weight: 1 - lower.weight }];
  totals.knownHours += hours;
  totals.gapHours = Math.max(0, totals.gapHours - hours);
  for (const limit of totals.beyond) {
    for (const { low, high, weight } of spreads) {
      const far = limit.sign > 0 ? high - limit.value : limit.value - low;
      if (far <= 0) continue;
      const share = Math.min(1, far / (high - low));
      limit.hours += hours * weight * share;
      limit.degreeDays += ((hours * weight * share) / 24) * (far - (share * (high - low)) / 2);
      if (isAssumed || far <= high - low) totals.isEstimated = true;
    }
  }
}

/**
 * Yields the time ranges in which the value is known, without downsampling, which would hide when a limit was crossed. If `series` has a
 * start, an empty range at `nowMs` follows, so that the caller also reports the periods after the last reading.
 */
async function* stretchesUntilNow(
  source: Source,
  series: FieldRange,
  nowMs: number,
): AsyncGenerator<(Stretch | TimeRange)[]> {
  yield* stretchesOf(source, series, nowMs);
  if (series.fromMs > ALL_TIME.fromMs) yield [{ fromMs: nowMs, toMs: nowMs }];
}

import { MINUTE_MS } from '../../base/time/units.ts';
import type { Summary } from '../aggregate.ts';
import type { Periods } from '../periods.ts';
import type { TimeRange } from '../selection.ts';
import { type Hold, holdsOf } from './holds.ts';
import { eachHold } from './steady.ts';

const PARTIAL_BELOW = 0.99;
/**
 * A period's mean is marked `estimated` if its summaries' average spread (max - min) exceeds this fraction of the mean. A summary hides how
 * long each reading lasted, so the more its readings differ, the less certain the time-weighted mean is.
 */
const SPREAD_SHARE_MAX = 0.25;

/** A measurement in one period. `min`, `max` and `count` are those of the period's own readings. */
export interface PeriodMean extends TimeRange, Pick<Summary, 'min' | 'max' | 'count'> {
  /** The time-weighted mean over the part of the period in which the value is known. */
  mean: number;
  /** The share of the period in which the value is known, from 0 to 1. */
  coverage: number;
  notes: ('partial' | 'estimated' | 'carried')[];
}

interface Totals extends TimeRange, Pick<Summary, 'min' | 'max' | 'sum' | 'count'> {
  /** The time integral of (value - `base`). Subtracting `base` keeps the mean of a constant value exact. */
  integral: number;
  base: number;
  coveredMs: number;
  /** The time integral of the summaries' spread (max - min), less what `SPREAD_SHARE_MAX` allows. If positive, the mean is `estimated`. */
  excess: number;
  isEstimated: boolean;
}

/**
 * Yields the time-weighted mean of each period that has readings in `range`. `pages` should extend beyond the range, since a value lasts
 * until the next reading, even across the range's ends. A rollup that straddles periods is counted in the first.
 */
export async function* weightedMeans(
  pages: AsyncIterable<Summary[]> | Summary[][],
  periods: Pick<Periods, 'at'>,
  range: TimeRange,
  nowMs: number,
): AsyncGenerator<PeriodMean> {
  let open: Totals | undefined;
  let previous: Hold | undefined;
  const closed: Totals[] = [];
  const add = (hold: Hold): void => {
    const { timeMs, min, max, sum, count } = hold.summary;
    if (timeMs >= range.fromMs && timeMs < range.toMs) {
      if (open === undefined || timeMs >= open.toMs) {
        if (open !== undefined) closed.push(open);
        const { fromMs, toMs } = periods.at(timeMs);
        open = {
          fromMs,
          toMs,
          min,
          max,
          sum: 0,
          count: 0,
          integral: 0,
          base: min,
          coveredMs: 0,
          excess: 0,
          isEstimated: false,
        };
        if (previous !== undefined) integrate(open, previous);
      }
      open.min = Math.min(open.min, min);
      open.max = Math.max(open.max, max);
      open.sum += sum;
      open.count += count;
      integrate(open, hold);
    }
    previous = hold;
  };
  for await (const holds of holdsOf(pages, nowMs)) {
    eachHold(holds, add);
    for (const totals of closed.splice(0)) yield meanOf(totals);
  }
  if (open !== undefined) yield meanOf(open);
}

/** Adds a summary to a period's time integrals. Its mean applies during its own time span, and its last value from then to `untilMs`. */
function integrate(totals: Totals, { summary, untilMs, isUneven, isAssumed }: Hold): void {
  const { timeMs, widthMs, min, max, sum, count, last } = summary;
  const endMs = timeMs + widthMs;
  const ownMs = Math.max(0, Math.min(endMs, untilMs, totals.toMs) - Math.max(timeMs, totals.fromMs));
  const heldMs = Math.max(0, Math.min(untilMs, totals.toMs) - Math.max(endMs, totals.fromMs));
  totals.integral += (sum / count - totals.base) * ownMs + (last - totals.base) * heldMs;
  totals.coveredMs += ownMs + heldMs;
  totals.excess += (max - min) * ownMs - SPREAD_SHARE_MAX * (Math.abs(sum / count) * ownMs + Math.abs(last) * heldMs);
  if (isAssumed && heldMs > 0) totals.isEstimated = true;
  if (endMs > totals.toMs || (ownMs > MINUTE_MS && isUneven && min < max)) totals.isEstimated = true;
}

/** Hides the floating-point error of sums. */
const rounded = (value: number): number => Number(value.toPrecision(12));

function meanOf({
  sum,
  integral,
  base,
  coveredMs,
  excess,
  isEstimated,
  fromMs,
  toMs,
  min,
  max,
  count,
}: Totals): PeriodMean {
  const mean = rounded(coveredMs > 0 ? base + integral / coveredMs : sum / count);
  const coverage = Number((coveredMs / (toMs - fromMs)).toFixed(4));
  const notes: PeriodMean['notes'] = [];
  if (coverage < PARTIAL_BELOW) notes.push('partial');
  if (isEstimated || excess > 0) notes.push('estimated');
  if (mean < rounded(min) || mean > rounded(max)) notes.push('carried');
  return { fromMs, toMs, min, max, count, mean, coverage, notes };
}

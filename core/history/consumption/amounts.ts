import type { Summary } from '../aggregate.ts';
import type { Periods } from '../periods.ts';
import type { TimeRange } from '../selection.ts';
import type { Consumption, OnShare } from './totals.ts';

/** An amount this many times the largest before it may be an error code or a meter's total. */
const STEEP = 100;

/** Adds up amounts by the period of their timestamps. `pages` should start a few readings before the range, to show their interval. */
export async function* sumAmounts(
  pages: AsyncIterable<Summary[]>,
  periods: Periods,
  range: TimeRange,
  onShare?: OnShare,
): AsyncGenerator<Consumption> {
  let open: (Consumption & { amount: number; firstMs: number }) | undefined;
  /** `intervalMs` is the last spacing that occurred twice in a row. A device that reports events has none. */
  let [lastMs, spacingMs, intervalMs, lastCount] = [Number.NaN, Number.NaN, Number.NaN, 0];
  let startMs: number | undefined;
  let largest = 0;
  function* close(): Generator<Consumption> {
    if (open === undefined || open.fromMs < range.fromMs) return;
    if (open.firstMs === startMs && open.firstMs - open.fromMs >= (intervalMs || 1)) open.notes.add('partial');
    if (intervalMs > 1.5 * (open.toMs - open.fromMs)) open.notes.add('estimated');
    yield open;
  }
  for await (const page of pages) {
    for (const { timeMs, widthMs, min, max, sum, count } of page) {
      startMs ??= timeMs;
      const isGap = timeMs - lastMs > 1.5 * intervalMs;
      if (isGap && open !== undefined && lastMs + intervalMs < open.toMs) open.notes.add('gap');
      if (open === undefined || timeMs >= open.toMs) {
        yield* close();
        if (timeMs >= range.toMs) return;
        open = { ...periods.at(timeMs), amount: 0, firstMs: timeMs, notes: new Set() };
      }
      if ((isGap && timeMs - intervalMs >= open.fromMs) || (widthMs > 0 && count < 0.8 * lastCount))
        open.notes.add('gap');
      if (timeMs + widthMs > open.toMs) open.notes.add('estimated');
      const size = Math.max(max, -min);
      const isSteep = largest > 0 && size > STEEP * largest;
      if (isSteep) open.notes.add('steep');
      // The limit follows slowly, so that an error code does not hide the next one.
      largest = isSteep ? 1.1 * largest : Math.max(largest, size);
      open.amount += sum;
      if (open.fromMs >= range.fromMs) onShare?.(timeMs, timeMs, sum, timeMs + widthMs);
      if (Math.abs(timeMs - lastMs - spacingMs) < spacingMs / 10) intervalMs = spacingMs;
      [lastMs, spacingMs, lastCount] = [timeMs, timeMs - lastMs, count];
    }
  }
  if (open !== undefined && lastMs + (intervalMs || 0) < open.toMs) open.notes.add('partial');
  yield* close();
}

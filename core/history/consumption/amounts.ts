import type { Summary } from '../aggregate.ts';
import { type Periods, QUARTER_MS } from '../periods.ts';
import type { TimeRange } from '../selection.ts';
import type { Consumption, OnShare, Usages } from './totals.ts';
import type { Usage } from './window.ts';

/** A reading over this many times the largest so far is flagged: it may be an error code or a meter's total, not one interval's usage. */
const STEEP = 100;

/** A reading that gives the consumption since the previous reading. `toMs` is its time, and `fromMs` that of the previous reading. */
export interface Amount extends Usage {
  /** The width of the rollup's bucket, if this amount comes from a rollup. */
  widthMs?: number;
  /** The device's reporting interval, updated whenever two consecutive gaps between readings are nearly equal. 0 if none was detected. */
  intervalMs?: number;
  /** The reporting interval if readings are missing just before this one, and otherwise 0. */
  missingMs?: number;
  /** A rollup with fewer readings than the previous one. */
  isThin?: boolean;
  isFirst?: boolean;
}

/** The state carried from one reading to the next, to detect gaps and implausibly large amounts. */
export type AmountsTail = Record<'lastMs' | 'spacingMs' | 'intervalMs' | 'count' | 'largest', number>;

/**
 * Converts readings of consumption per interval to `Amount`s, noting gaps and outliers. It keeps its state in `end.tail`, so a later call
 * can resume. Without earlier state, `pages` should start a few readings early, so that the reporting interval can be detected.
 */
export async function* amountsOf(
  pages: AsyncIterable<Summary[]>,
  end: { tail?: AmountsTail | undefined },
): AsyncGenerator<Amount[]> {
  for await (const page of pages) {
    yield page.map(({ timeMs, widthMs, min, max, sum, count }) => {
      const isFirst = end.tail === undefined;
      let { lastMs = timeMs, spacingMs = 0, intervalMs = 0, count: lastCount = 0, largest = 0 } = end.tail ?? {};
      const missingMs = timeMs - lastMs > 1.5 * intervalMs ? intervalMs : 0;
      const size = Math.max(max, -min);
      const note = largest > 0 && size > STEEP * largest ? 'steep' : undefined;
      // An outlier raises `largest` by only 10%, so that the same huge value, such as a meter's error code, is flagged again if it repeats.
      largest = note ? 1.1 * largest : Math.max(largest, size);
      if (Math.abs(timeMs - lastMs - spacingMs) < spacingMs / 10) intervalMs = spacingMs;
      end.tail = { lastMs: timeMs, spacingMs: timeMs - lastMs, intervalMs, count, largest };
      const isThin = widthMs > 0 && count < 0.8 * lastCount;
      return { fromMs: lastMs, toMs: timeMs, amount: sum, note, widthMs, intervalMs, missingMs, isThin, isFirst };
    });
  }
}

/** Totals the consumption of each period, such as a day. A reading counts toward the period that contains its timestamp. */
export async function* sumAmounts(
  pages: Usages<Amount>,
  periods: Periods,
  range: TimeRange,
  onShare?: OnShare,
): AsyncGenerator<Consumption> {
  let open: (Consumption & { amount: number }) | undefined;
  let [startMs, lastMs, intervalMs] = [Number.NaN, 0, 0];
  function* close(): Generator<Consumption> {
    if (open === undefined || open.fromMs < range.fromMs) return;
    if (startMs - open.fromMs >= (intervalMs || 1)) open.notes.add('partial');
    if (intervalMs > 1.5 * (open.toMs - open.fromMs)) open.notes.add('estimated');
    yield open;
  }
  for await (const page of pages) {
    for (const [at, reading] of page.entries()) {
      const { fromMs, toMs: timeMs, amount, note, widthMs = 0, missingMs } = reading;
      if (reading.isFirst) startMs = timeMs;
      if (missingMs && open !== undefined && fromMs + missingMs < open.toMs) open.notes.add('gap');
      if (open === undefined || timeMs >= open.toMs) {
        yield* close();
        if (timeMs >= range.toMs) return;
        open = { ...periods.at(timeMs), amount: 0, notes: new Set() };
      }
      if ((missingMs && timeMs - missingMs >= open.fromMs) || reading.isThin) open.notes.add('gap');
      if (timeMs + widthMs > open.toMs) open.notes.add('estimated');
      if (note !== undefined) open.notes.add(note);
      open.amount += amount;
      // A utility's hour or day is priced over its whole length, even if the periods are shorter. The first two amounts have no
      // `intervalMs` yet.
      const next = page[at + 1];
      const lengthMs = reading.intervalMs || next?.intervalMs || (reading.isFirst && next ? next.toMs - timeMs : 0);
      const isLong = lengthMs > QUARTER_MS && timeMs % QUARTER_MS === 0;
      const endMs = isLong ? Math.min(timeMs + lengthMs, next?.toMs ?? range.toMs, range.toMs) : timeMs;
      if (open.fromMs >= range.fromMs) onShare?.(timeMs, timeMs, amount, Math.max(endMs, timeMs + widthMs));
      [lastMs, intervalMs] = [timeMs, reading.intervalMs ?? 0];
    }
  }
  if (open !== undefined && lastMs + intervalMs < open.toMs) open.notes.add('partial');
  yield* close();
}

import type { Periods } from './periods.ts';
import type { TimeRange } from './selection.ts';

/** A rollup, or with a width of 0, readings that lie within one period. */
export interface Summary {
  timeMs: number;
  widthMs: number;
  min: number;
  max: number;
  sum: number;
  count: number;
  last: number;
}

export interface Aggregate extends TimeRange {
  gauge: Pick<Summary, 'min' | 'max' | 'sum' | 'count'>;
  notes: Set<string>;
}

type Pages = AsyncIterable<Summary[]>;

/** The periods that have readings. A rollup that straddles periods goes to the first. */
export async function* gaugeAggregates(pages: Pages, periods: Periods, range: TimeRange): AsyncGenerator<Aggregate> {
  let open: Aggregate | undefined;
  for await (const page of pages) {
    for (const { timeMs, widthMs, min, max, sum, count } of page) {
      if (timeMs < range.fromMs) continue;
      if (open === undefined || timeMs >= open.toMs) {
        if (open !== undefined) yield open;
        open = { ...periods.at(timeMs), gauge: { min, max, sum: 0, count: 0 }, notes: new Set() };
      }
      const { gauge } = open;
      open.gauge = {
        min: Math.min(min, gauge.min),
        max: Math.max(max, gauge.max),
        sum: gauge.sum + sum,
        count: gauge.count + count,
      };
      if (timeMs + widthMs > open.toMs) open.notes.add('estimated');
    }
  }
  if (open !== undefined) yield open;
}

/* Most readings are far from any gap, and simply hold until the next one. They stay rows, since objects for each cost far more than the sums. */
import type { Summary } from '../aggregate.ts';
import type { FieldRow } from '../source.ts';
import { summariesIn } from '../summaries.ts';
import { GAP_MS_MIN, type Hold, NEAR_EXTRA, NEAR_MS } from './holds.ts';

/** As `summariesIn`, but one summary stands for the middle of a page of readings without a long pause. Its ends may be near a gap. */
export function packSteady(rows: FieldRow[], widthMs: number): Summary[] {
  if (widthMs > 0 || rows.some((row, at) => at > 0 && row[0] - rows[at - 1]![0] > GAP_MS_MIN))
    return summariesIn(rows, widthMs);
  const from = rows.findIndex((row) => row[0] > rows[0]![0] + NEAR_MS) + NEAR_EXTRA;
  const to = rows.findLastIndex((row) => row[0] < rows.at(-1)![0] - NEAR_MS) - NEAR_EXTRA;
  if (from >= to) return summariesIn(rows, 0);
  const summaries = summariesIn(rows.toSpliced(from + 1, to - from - 1), 0);
  summaries[from]!.steady = rows.slice(from, to + 1) as [number, number][];
  return summaries;
}

/** Visits the holds, and those of packed readings. Each of these is valid only until the next but one. */
export function eachHold(holds: Hold[], visit: (hold: Hold) => void): void {
  for (const hold of holds) {
    const { steady } = hold.summary;
    if (steady === undefined) {
      visit(hold);
      continue;
    }
    const pair = summariesIn(steady.slice(0, 2), 0).map((summary) => ({
      summary,
      untilMs: hold.untilMs,
      isAssumed: false,
      isUneven: false,
    }));
    for (let at = 1; at < steady.length; at++) {
      const own = pair[at % 2] as Hold;
      const { summary } = own;
      summary.timeMs = steady[at - 1]![0];
      summary.min = summary.max = summary.sum = summary.last = steady[at - 1]![1];
      own.untilMs = steady[at]![0];
      visit(own);
    }
  }
}

/*
 * Most readings are far from any gap, so each value simply applies until the next reading. Such readings stay in typed arrays, since
 * creating an object for each would cost far more than summing them.
 */
import { PAGE_VALUES, type PackedRow, type Source } from '../source.ts';
import { GAP_MS_MIN, type Hold, NEAR_EXTRA, NEAR_MS } from './holds.ts';

/** `packSteady` starts a new page after about this many readings, which limits the time and memory needed to process one page. */
const PAGE_READINGS_MAX = 8 * PAGE_VALUES;

/** Wraps a source so that it packs runs of raw readings with `packSteady`. Read the resulting summaries with `eachHold`. */
export function withPackedReadings(source: Source): Source {
  return { ...source, rows: (scan) => source.rows(scan.level || source.omits ? scan : { ...scan, pack: packSteady }) };
}

/**
 * Yields pages in which the middle of each run of readings without a long pause is packed into one row. The readings near a run's ends stay
 * separate rows, since holds.ts uses their spacing to decide whether the adjacent pause is an outage.
 */
export function* packSteady(timesMs: Float64Array, values: Float64Array): Generator<PackedRow[]> {
  const rows: PackedRow[] = [];
  let pageStart = 0;
  for (let start = 0, end = 1; start < timesMs.length; start = end++) {
    while (end - start < PAGE_READINGS_MAX && timesMs[end]! - timesMs[end - 1]! <= GAP_MS_MIN) end++;
    let [from, to] = [start + NEAR_EXTRA, end - 1 - NEAR_EXTRA];
    while (from < to && timesMs[from - NEAR_EXTRA]! <= timesMs[start]! + NEAR_MS) from++;
    while (from < to && timesMs[to + NEAR_EXTRA]! >= timesMs[end - 1]! - NEAR_MS) to--;
    for (let at = start; at < end; at++) {
      const row: PackedRow = [timesMs[at]!, values[at]!];
      if (at === from && from < to) {
        row.steady = { timesMs: timesMs.subarray(from, to + 1), values: values.subarray(from, to) };
        at = to - 1;
      }
      if (rows.push(row) < PAGE_VALUES && at - pageStart < PAGE_READINGS_MAX / 2) continue;
      yield rows.splice(0);
      pageStart = at;
    }
  }
  if (rows.length > 0) yield rows;
}

/**
 * Calls `visit` for each hold (a value and the time until which it applies). Readings that `packSteady` packed into one row are visited one
 * by one in reused objects, so `visit` may keep only the current hold and the previous one.
 */
export function eachHold(holds: Hold[], visit: (hold: Hold) => void): void {
  for (const hold of holds) {
    const { steady } = hold.summary;
    if (steady === undefined) {
      visit(hold);
      continue;
    }
    const { timesMs, values } = steady;
    const { timeMs, min, max, sum, last } = hold.summary;
    const pair = [0, 1].map(() => ({
      summary: { timeMs, widthMs: 0, min, max, sum, count: 1, last },
      untilMs: hold.untilMs,
      isAssumed: false,
      isUneven: false,
    }));
    for (let at = 0; at < values.length; at++) {
      const own = pair[at % 2] as Hold;
      const { summary } = own;
      summary.timeMs = timesMs[at]!;
      summary.min = summary.max = summary.sum = summary.last = values[at]!;
      own.untilMs = timesMs[at + 1]!;
      visit(own);
    }
  }
}

import type { RollupLevel } from '../../../core/protocol/index.ts';
import { inStoredOrder, type Measurement, type Series, toTimeNs } from '../../engine/index.ts';
import { BYTES } from '../sizes.ts';
import type { Grid } from './grid.ts';
import { type Part, partsOf } from './parts.ts';
import { type VectorCall, VectorFold, type VectorWindow } from './vector-fold.ts';

/** Rows read per time slice. The store may change in between, so the scan then restarts from its position. */
const TURN_ROWS = 262_144;
/** Up to this many series are summed in influxd's order, so that rounding matches. More are read in stored order, which is faster. */
const KEY_ORDER_MAX = 1_000;

export interface FoldRequest {
  calls: readonly VectorCall[];
  grid: Grid | undefined;
  /** The requested time range, split into contiguous parts that are each read from rollups or from raw readings. */
  parts: readonly Part[];
  /** Takes the nearest double for an integer beyond 2^53. */
  isRounded?: boolean;
}

/** Reports the rows read and the current window count; may yield to other work. */
export type Passed = (rows: number, level: RollupLevel | undefined, windows: number) => Promise<void>;

/**
 * Aggregates the series together and returns each function's windows; undefined if columns cannot represent the values exactly.
 * `hold` receives memory changes; the result's memory stays reserved.
 */
export async function foldSeries(
  measurement: Measurement,
  series: readonly Series[],
  { calls, grid, parts, isRounded = false }: FoldRequest,
  passed: Passed,
  hold: (bytes: number) => void = () => {},
): Promise<VectorWindow[][] | undefined> {
  let foldBytes = 0;
  const fold = new VectorFold(calls, grid, (bytes) => {
    hold(bytes);
    foldBytes += bytes;
  });
  fold.isRounded = isRounded;
  // `last` across several series needs exact timestamps, which rollups lack.
  const canUseRollups = series.length === 1 || calls.every(({ name }) => name !== 'last');
  const read = canUseRollups ? parts : [wholeOf(parts)];
  for (const one of series.length > KEY_ORDER_MAX ? inStoredOrder(series) : series) {
    for (const part of read) if (!(await foldPart(fold, measurement, one, part, passed))) return undefined;
  }
  if (read.find(({ rollup }) => rollup)?.rollup?.isOutdated()) {
    hold(-foldBytes);
    const again = { calls, grid, isRounded, parts: partsOf(measurement, calls, wholeOf(parts), grid) };
    return foldSeries(measurement, series, again, passed, hold);
  }
  const windows = calls.map((_, call) => {
    const results = fold.results(call);
    hold(results.length * BYTES.result);
    return results;
  });
  hold(-foldBytes);
  return calls.some(({ field }, call) => field.type === 'integer' && windows[call]?.some(isInexact))
    ? undefined
    : windows;
}

function wholeOf(parts: readonly Part[]): Part {
  return { fromNs: (parts[0] as Part).fromNs, toNs: (parts.at(-1) as Part).toNs };
}

/** Returns false if row-by-row evaluation is needed. */
async function foldPart(
  fold: VectorFold,
  measurement: Measurement,
  series: Series,
  { fromNs, toNs, rollup }: Part,
  passed: Passed,
): Promise<boolean> {
  const source = rollup?.measurement ?? measurement;
  const member = rollup === undefined ? series : source.find(series.key);
  let nextNs = member === undefined ? undefined : fromNs;
  while (nextNs !== undefined) {
    const range = { fromNs: nextNs, toNs, descending: false };
    let rows = 0;
    nextNs = undefined;
    for (const points of source.runs(member as Series, range)) {
      if (rollup !== undefined) fold.addRollups(points, source);
      else if (!fold.add(points)) return false;
      rows += points.to - points.from;
      if (rows < TURN_ROWS) continue;
      nextNs = toTimeNs(points.era, points.timesNs[points.to - 1] as number) + 1n;
      break;
    }
    await passed(rows, rollup?.level, fold.size);
  }
  return true;
}

/** Whether an integer result is beyond the range in which a double is exact. */
function isInexact({ value }: VectorWindow): boolean {
  return typeof value === 'number' && Math.abs(value) > Number.MAX_SAFE_INTEGER;
}

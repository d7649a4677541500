import { type FoldRange, type Grid, isExact } from '../vector/index.ts';
import { offsetAt, windowOf } from './windows.ts';

/** A part of a time range in which all windows have one length. */
export interface GridRange extends FoldRange {
  grid: Grid | undefined;
}

const DAY_NS = 86_400_000_000_000n;
const WINDOWS_MAX = 50_000;
const DAYS_MAX = 40_000n;
/** Caches the results of `zonedGrids` by a statement's GROUP BY interval, since each batch of the statement repeats the same call. */
const known = new WeakMap<Grid, Map<string, GridRange[] | undefined>>();

/**
 * Splits a range at windows that a DST change resizes, so that each part is a uniform grid and can use columns and rollups. Undefined
 * if windows are too many or overlap. With `takesOdd`, a window that fits no grid becomes its own part, with no `grid`.
 */
export function zonedGrids(
  interval: Grid,
  timeZone: string,
  range: FoldRange,
  takesOdd = false,
): GridRange[] | undefined {
  const ranges = known.getOrInsertComputed(interval, () => new Map<string, GridRange[] | undefined>());
  return ranges.getOrInsertComputed(`${timeZone} ${range.fromNs} ${range.toNs} ${takesOdd}`, () =>
    split(interval, timeZone, range, takesOdd),
  );
}

function split(interval: Grid, timeZone: string, range: FoldRange, takesOdd: boolean): GridRange[] | undefined {
  if (range.toNs - range.fromNs > DAYS_MAX * DAY_NS) return undefined;
  const steady = isExact(interval) ? steadyGrid(interval, timeZone, range) : undefined;
  if (steady !== undefined) return [{ ...range, grid: steady }];
  const windows = { interval, timeZone, ...range };
  const parts: GridRange[] = [];
  for (let atNs = range.fromNs, count = 0; atNs <= range.toNs; count++) {
    const { startNs, endNs } = windowOf(windows, atNs);
    const last = windowOf(windows, endNs - 1n);
    const isTile = (count === 0 ? startNs <= atNs : startNs === atNs) && endNs > atNs;
    const own = isTile && last.startNs === startNs && last.endNs === endNs && gridThrough(startNs, endNs - startNs);
    const grid = own && isExact(own) ? own : undefined;
    if ((grid === undefined && !takesOdd) || endNs <= atNs || count >= WINDOWS_MAX) return undefined;
    const toNs = endNs <= range.toNs ? endNs - 1n : range.toNs;
    const before = parts.at(-1);
    if (grid && before?.grid?.lengthNs === grid.lengthNs) before.toNs = toNs;
    else parts.push({ fromNs: atNs, toNs, grid });
    atNs = endNs;
  }
  return parts;
}

/** A single grid for the range, if the zone's offset changes only by whole windows. Assumes at most one change a day. */
function steadyGrid({ lengthNs, offsetNs }: Grid, timeZone: string, { fromNs, toNs }: FoldRange): Grid | undefined {
  const zoneNs = offsetAt(timeZone, fromNs - offsetNs);
  const marginNs = lengthNs + 2n * DAY_NS;
  for (let atNs = fromNs - marginNs; atNs <= toNs + marginNs; atNs += DAY_NS) {
    if ((offsetAt(timeZone, atNs - offsetNs) - zoneNs) % lengthNs !== 0n) return undefined;
  }
  return gridThrough(offsetNs - zoneNs, lengthNs);
}

function gridThrough(startNs: bigint, lengthNs: bigint): Grid {
  return { lengthNs, offsetNs: ((startNs % lengthNs) + lengthNs) % lengthNs };
}

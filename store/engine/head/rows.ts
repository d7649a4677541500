import type { Column, Run } from '../columns.ts';

/**
 * The in-memory points of one measurement and era (time partition), one row each, in arrival order. Each row links to the
 * previous row of its series, so appends are cheap and need no index. The arrays are shared memory, which the flush thread reads
 * without copying.
 */
export interface HeadRows {
  readonly era: number;
  readonly rows: number;
  readonly timesNs: Float64Array;
  /** Per row: 1 + the previous row of the same series, or 0. */
  readonly previous: Uint32Array;
  /** Per series: 1 + its newest row, or 0. Series past the array's end have no rows. */
  readonly last: Uint32Array;
  /** Indexed by field id. */
  readonly columns: readonly (Column | undefined)[];
}

/** Series with few points share backing arrays of this many rows, since allocating per series and field would cost more than filling. */
const SLAB_ROWS = 512;

/** Backing arrays shared by the sorted points (runs) of several series. */
interface Slab {
  used: number;
  /** The table's row numbers, in time order for each series. */
  readonly rows: Uint32Array;
  readonly timesNs: Float64Array;
  readonly columns: (SlabColumn | undefined)[];
}

interface SlabColumn extends Column {
  wide: Map<number, bigint> | undefined;
  /** 1 at the first row of each series whose values have been copied into this column. */
  readonly isGathered: Uint8Array;
}

const slabs = new WeakMap<HeadRows, Slab>();

/** One series' rows from `firstRow` on, in time order. For duplicate timestamps, each field's last value wins. */
export function headRun(head: HeadRows, series: number, firstRow = 0): Run | undefined {
  const { timesNs: stamps, previous } = head;
  const newest = head.last[series] ?? 0;
  if (newest <= firstRow) return undefined;
  let count = 0;
  for (let at = newest; at > firstRow; at = previous[at - 1] as number) count++;
  const slab = slabFor(head, count);
  const { rows, timesNs } = slab;
  const from = slab.used;
  const end = from + count;
  slab.used = end;
  let isOrdered = true;
  for (let at = end - 1, row = newest - 1; at >= from; at--, row = (previous[row] as number) - 1) {
    rows[at] = row;
    timesNs[at] = stamps[row] as number;
    if (at < end - 1 && (timesNs[at] as number) >= (timesNs[at + 1] as number)) isOrdered = false;
  }
  let to = end;
  if (!isOrdered) {
    // Ties keep arrival order, which is row order.
    rows.subarray(from, end).sort((a, b) => (stamps[a] as number) - (stamps[b] as number) || a - b);
    to = from;
    for (let at = from; at < end; at++) {
      const stamp = stamps[rows[at] as number] as number;
      if (to === from || stamp !== timesNs[to - 1]) timesNs[to++] = stamp;
    }
  }
  return {
    era: head.era,
    timesNs,
    from,
    to,
    column(place) {
      const known = slab.columns[place];
      if (known?.isGathered[from] === 1) return known;
      const source = head.columns[place];
      // A measurement has the fields of all devices, so allocate only the columns that this series uses.
      if (source === undefined || !hasAny(source, rows, from, end)) return undefined;
      const column = known ?? newColumn(rows.length, source);
      slab.columns[place] = column;
      gather(source, column, rows, from, end, to < end ? stamps : undefined);
      return column;
    },
  };
}

function slabFor(head: HeadRows, count: number): Slab {
  const known = slabs.get(head);
  if (known !== undefined && known.used + count <= known.rows.length) return known;
  const length = Math.max(count, Math.min(SLAB_ROWS, head.rows));
  const slab = { used: 0, rows: new Uint32Array(length), timesNs: new Float64Array(length), columns: [] };
  if (count < length) slabs.set(head, slab);
  return slab;
}

function newColumn(length: number, { texts }: Column): SlabColumn {
  return { values: new Float64Array(length), texts, wide: undefined, isGathered: new Uint8Array(length) };
}

function hasAny({ values }: Column, rows: Uint32Array, from: number, end: number): boolean {
  for (let at = from; at < end; at++) if (!Number.isNaN(values[rows[at] as number])) return true;
  return false;
}

/** `stamps` is passed only if rows share a timestamp and must merge into one point. */
function gather(
  source: Column,
  into: SlabColumn,
  rows: Uint32Array,
  from: number,
  end: number,
  stamps: Float64Array | undefined,
): void {
  const { values, wide } = source;
  for (let at = from, point = from - 1; at < end; at++) {
    const row = rows[at] as number;
    const value = values[row] as number;
    const isRepeated = stamps !== undefined && at > from && stamps[row] === stamps[rows[at - 1] as number];
    if (!isRepeated) point++;
    else if (Number.isNaN(value)) continue;
    into.values[point] = value;
    if (wide === undefined) continue;
    into.wide ??= new Map();
    const exact = wide.get(row);
    if (exact === undefined) into.wide.delete(point);
    else into.wide.set(point, exact);
  }
  into.isGathered[from] = 1;
}

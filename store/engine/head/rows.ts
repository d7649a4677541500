import type { Column, Run } from '../columns.ts';

/**
 * Points in the order in which they came, a row each, of all series of one measurement and era. Every row says which row of
 * its series came before it, so that a series is found without an index, and appending touches the ends of a few arrays.
 * The arrays lie in memory that threads share: sealing reads them in the background without a copy.
 */
export interface HeadRows {
  readonly era: number;
  readonly rows: number;
  readonly timesNs: Float64Array;
  /** By row: 1 + the row of the same series before it, or 0. */
  readonly previous: Uint32Array;
  /** By series: 1 + its newest row, or 0; series beyond the end have none. */
  readonly last: Uint32Array;
  /** By the field's place. */
  readonly columns: readonly (Column | undefined)[];
}

/** The rows of one series in order of time; of rows with the same stamp each field's last value counts. */
export function headRun(head: HeadRows, series: number): Run | undefined {
  const rows = rowsOf(head, series);
  if (rows === undefined) return undefined;
  const { timesNs: stamps } = head;
  let isOrdered = true;
  for (let at = 1; at < rows.length; at++) {
    if ((stamps[rows[at - 1] as number] as number) < (stamps[rows[at] as number] as number)) continue;
    isOrdered = false;
    break;
  }
  // Rows of one stamp stay in the order in which they came, since later ones have greater numbers.
  if (!isOrdered) rows.sort((a, b) => (stamps[a] as number) - (stamps[b] as number) || a - b);
  const starts = isOrdered ? undefined : distinctStarts(rows, stamps);
  const count = starts === undefined ? rows.length : starts.length - 1;
  const timesNs = new Float64Array(count);
  for (let at = 0; at < count; at++) {
    timesNs[at] = stamps[rows[starts === undefined ? at : (starts[at] as number)] as number] as number;
  }
  const columns = new Map<number, Column>();
  return {
    era: head.era,
    timesNs,
    from: 0,
    to: count,
    column(place) {
      const known = columns.get(place);
      const source = head.columns[place];
      // A measurement has the fields of all its devices; those of the others must not cost a column each.
      if (known !== undefined || source === undefined || !hasAny(source, rows)) return known;
      const column = gather(source, rows, starts, count);
      columns.set(place, column);
      return column;
    },
  };
}

function rowsOf({ last, previous }: HeadRows, series: number): Uint32Array | undefined {
  const newest = last[series] ?? 0;
  if (newest === 0) return undefined;
  let count = 0;
  for (let at = newest; at !== 0; at = previous[at - 1] as number) count++;
  const rows = new Uint32Array(count);
  for (let at = newest; at !== 0; at = previous[at - 1] as number) rows[--count] = at - 1;
  return rows;
}

/** Where each stamp's rows begin among the sorted ones, and the end; undefined when every stamp has one row. */
function distinctStarts(rows: Uint32Array, stamps: Float64Array): Uint32Array | undefined {
  const starts = new Uint32Array(rows.length + 1);
  let count = 0;
  for (let at = 0; at < rows.length; at++) {
    if (at === 0 || stamps[rows[at] as number] !== stamps[rows[at - 1] as number]) starts[count++] = at;
  }
  if (count === rows.length) return undefined;
  starts[count] = rows.length;
  return starts.subarray(0, count + 1);
}

function hasAny({ values }: Column, rows: Uint32Array): boolean {
  for (let at = 0; at < rows.length; at++) if (!Number.isNaN(values[rows[at] as number])) return true;
  return false;
}

function gather(source: Column, rows: Uint32Array, starts: Uint32Array | undefined, count: number): Column {
  const values = new Float64Array(count);
  const wide = source.wide === undefined ? undefined : new Map<number, bigint>();
  for (let at = 0; at < count; at++) {
    let index = starts === undefined ? at : (starts[at + 1] as number) - 1;
    const first = starts === undefined ? at : (starts[at] as number);
    let row = rows[index] as number;
    let value = source.values[row] as number;
    while (Number.isNaN(value) && index > first) {
      row = rows[--index] as number;
      value = source.values[row] as number;
    }
    values[at] = value;
    const exact = source.wide?.get(row);
    if (exact !== undefined) wide?.set(at, exact);
  }
  return { values, texts: source.texts, wide };
}

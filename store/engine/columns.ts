import type { FieldType, FieldValue } from '../../core/inputs/line-protocol/index.ts';

/**
 * One field's values as doubles, whatever its type, so that aggregates need no object per point. NaN marks a missing value, since
 * line protocol has no NaN.
 */
export interface Column {
  /** The number, 0 or 1 for a boolean, or an index into `texts` for a string. */
  readonly values: Float64Array;
  readonly texts?: readonly string[] | undefined;
  /** Integers beyond 2^53, by row; `values` has the nearest double. */
  readonly wide?: ReadonlyMap<number, bigint> | undefined;
}

/** One series' points, in rows [from, to), with strictly ascending timestamps. */
export interface Run {
  readonly era: number;
  /** Timestamps in ns since the start of the era, an eight-week time partition (era.ts). */
  readonly timesNs: Float64Array;
  readonly from: number;
  readonly to: number;
  /** `place` is the field id. */
  column(place: number): Column | undefined;
}

export function valueAt(column: Column | undefined, row: number, type: FieldType): FieldValue | null {
  if (column === undefined) return null;
  const value = column.values[row] as number;
  if (Number.isNaN(value)) return null;
  switch (type) {
    // A float field may once have been an integer field, whose large values keep their exact digits in `wide`.
    case 'float':
    case 'integer':
      return column.wide?.get(row) ?? value;
    case 'boolean':
      return value !== 0;
    case 'string':
      return (column.texts as readonly string[])[value] as string;
  }
}

export class ColumnBuilder implements Column {
  values: Float64Array;
  texts: string[] | undefined;
  wide: Map<number, bigint> | undefined;
  #places: Map<string, number> | undefined;

  constructor(capacity: number) {
    this.values = new Float64Array(capacity).fill(Number.NaN);
  }

  /** Copies rows [from, to) of `source` to the rows starting at `at`. */
  copy(at: number, source: Column, from: number, to: number): void {
    const { values, texts } = source;
    for (let row = from, into = at; row < to; row++, into++) {
      // A string that repeats the previous row's, as most do, reuses its index without a lookup.
      if (texts === undefined) this.values[into] = values[row] as number;
      else if (row > from && values[row] === values[row - 1]) this.values[into] = this.values[into - 1] as number;
      else this.set(into, source, row);
    }
    if (source.wide === undefined) return;
    for (const [row, exact] of source.wide) if (row >= from && row < to) this.#setWide(at + row - from, exact);
  }

  /** Copies one value; a missing value leaves the row unchanged. */
  set(at: number, source: Column, row: number): void {
    const value = source.values[row] as number;
    if (Number.isNaN(value)) return;
    this.wide?.delete(at);
    const exact = source.wide?.get(row);
    if (exact !== undefined) this.#setWide(at, exact);
    this.values[at] = source.texts === undefined ? value : this.#placeOf(source.texts[value] as string);
  }

  #setWide(at: number, exact: bigint): void {
    this.wide ??= new Map();
    this.wide.set(at, exact);
  }

  #placeOf(text: string): number {
    this.texts ??= [];
    this.#places ??= new Map();
    let place = this.#places.get(text);
    if (place === undefined) {
      place = this.texts.push(text) - 1;
      this.#places.set(text, place);
    }
    return place;
  }
}

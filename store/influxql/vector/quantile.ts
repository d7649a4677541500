import { toTimeNs } from '../../engine/index.ts';
import type { Fold, VectorResult } from './folds.ts';

const ROWS_MIN = 8;
const ARRAY_BYTES = 200;

/** Buffers a window's values, eight bytes each; subclasses may add timestamps. */
abstract class Sorted implements Fold {
  protected values = new Float64Array(ROWS_MIN);
  protected count = 0;

  /** Memory use, including the copy made for sorting. */
  get bytes(): number {
    return 2 * (ARRAY_BYTES + this.values.byteLength);
  }

  take(values: Float64Array, from: number, to: number, timesNs: Float64Array, era: number): void {
    this.#reserve(to - from);
    for (let at = from; at < to; at++) {
      const value = values[at] as number;
      if (Number.isNaN(value)) continue;
      this.note(this.count, timesNs[at] as number, era);
      this.values[this.count++] = value;
    }
  }

  abstract result(): VectorResult | undefined;
  /** Hook that receives each buffered value's timestamp. */
  protected note(_at: number, _offsetNs: number, _era: number): void {}
  protected grow(_length: number): void {}

  protected sorted(): Float64Array {
    return this.values.slice(0, this.count).sort();
  }

  #reserve(rows: number): void {
    if (this.count + rows <= this.values.length) return;
    const length = Math.max(2 * this.values.length, this.count + rows);
    this.values = grown(this.values, length);
    this.grow(length);
  }
}

export class Median extends Sorted {
  result(): VectorResult | undefined {
    if (this.count === 0) return undefined;
    const sorted = this.sorted();
    const middle = sorted.length >> 1;
    const high = sorted[middle] as number;
    if (sorted.length % 2 === 1) return { value: high };
    const low = sorted[middle - 1] as number;
    return { value: low + (high - low) / 2 };
  }
}

/** percentile(), by the nearest-rank method; equal values are ordered by time. */
export class Percentile extends Sorted {
  readonly #percent: number;
  #offsetsNs = new Float64Array(ROWS_MIN);
  #eras = new Float64Array(ROWS_MIN);

  constructor(percent: number) {
    super();
    this.#percent = percent;
  }

  override get bytes(): number {
    return 2 * super.bytes;
  }

  protected override note(at: number, offsetNs: number, era: number): void {
    this.#offsetsNs[at] = offsetNs;
    this.#eras[at] = era;
  }

  protected override grow(length: number): void {
    this.#offsetsNs = grown(this.#offsetsNs, length);
    this.#eras = grown(this.#eras, length);
  }

  result(): VectorResult | undefined {
    const sorted = this.sorted();
    const rank = Math.floor((this.count * this.#percent) / 100 + 0.5) - 1;
    const value = sorted[rank];
    if (value === undefined) return undefined;
    let below = rank;
    while (below > 0 && sorted[below - 1] === value) below--;
    const stamps: bigint[] = [];
    for (let at = 0; at < this.count; at++) {
      if (this.values[at] === value) stamps.push(toTimeNs(this.#eras[at] as number, this.#offsetsNs[at] as number));
    }
    stamps.sort((one, other) => (one < other ? -1 : one > other ? 1 : 0));
    return { value, timeNs: stamps[rank - below] as bigint };
  }
}

function grown(from: Float64Array, length: number): Float64Array<ArrayBuffer> {
  const to = new Float64Array(length);
  to.set(from);
  return to;
}

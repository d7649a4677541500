import type { RollupPart } from '../../../core/protocol/index.ts';
import { type FieldType, type FieldValue, toTimeNs } from '../../engine/index.ts';

/** Aggregates one window from column slices [from, to), in which NaN means no value. */
export interface Fold {
  readonly bytes?: number;
  take(values: Float64Array, from: number, to: number, timesNs: Float64Array, era: number): void;
  /** Like `take`, for rollups. Absent if the function cannot be computed from them. */
  takeRollups?(parts: RolledUp, from: number, to: number, timesNs: Float64Array, era: number): void;
  /** Undefined when there was no value. */
  result(): VectorResult | undefined;
}

/** The columns of a field in rollups; see core/protocol/rollups.ts. */
export type RolledUp = Readonly<Record<RollupPart, Float64Array>>;

/** The parts of a rollup that give each function. */
export const PARTS = new Map<string, RollupPart[]>([
  ['count', ['count']],
  ['sum', ['sum', 'count']],
  ['mean', ['sum', 'count']],
  ['min', ['min']],
  ['max', ['max']],
  ['spread', ['min', 'max']],
  ['last', ['last']],
]);

export interface VectorResult {
  value: FieldValue;
  timeNs?: bigint;
}

class Count implements Fold {
  #count = 0;

  take(values: Float64Array, from: number, to: number): void {
    let count = 0;
    for (let at = from; at < to; at++) {
      const value = values[at] as number;
      if (!Number.isNaN(value)) count++;
    }
    this.#count += count;
  }

  takeRollups({ count }: RolledUp, from: number, to: number): void {
    this.#count += total(count, from, to);
  }

  result(): VectorResult | undefined {
    return this.#count === 0 ? undefined : { value: this.#count };
  }
}

class Sum implements Fold {
  protected sum = 0;
  protected count = 0;

  take(values: Float64Array, from: number, to: number): void {
    let { sum, count } = this;
    for (let at = from; at < to; at++) {
      const value = values[at] as number;
      if (Number.isNaN(value)) continue;
      sum += value;
      count++;
    }
    this.sum = sum;
    this.count = count;
  }

  takeRollups({ sum, count }: RolledUp, from: number, to: number): void {
    this.sum += total(sum, from, to);
    this.count += total(count, from, to);
  }

  result(): VectorResult | undefined {
    return this.count === 0 ? undefined : { value: this.sum };
  }
}

class Mean extends Sum {
  override result(): VectorResult | undefined {
    return this.count === 0 ? undefined : { value: this.sum / this.count };
  }
}

class Spread implements Fold {
  #least = Number.POSITIVE_INFINITY;
  #greatest = Number.NEGATIVE_INFINITY;

  take(values: Float64Array, from: number, to: number): void {
    for (let at = from; at < to; at++) {
      const value = values[at] as number;
      if (value < this.#least) this.#least = value;
      if (value > this.#greatest) this.#greatest = value;
    }
  }

  takeRollups({ min, max }: RolledUp, from: number, to: number): void {
    this.take(min, from, to);
    this.take(max, from, to);
  }

  result(): VectorResult | undefined {
    return this.#least > this.#greatest ? undefined : { value: this.#greatest - this.#least };
  }
}

/** Sample standard deviation; NaN for a single point. Welford 1962. */
class StdDev implements Fold {
  #count = 0;
  #mean = 0;
  #squares = 0;

  take(values: Float64Array, from: number, to: number): void {
    for (let at = from; at < to; at++) {
      const value = values[at] as number;
      if (Number.isNaN(value)) continue;
      this.#count++;
      const delta = value - this.#mean;
      this.#mean += delta / this.#count;
      this.#squares += delta * (value - this.#mean);
    }
  }

  result(): VectorResult | undefined {
    if (this.#count === 0) return undefined;
    return { value: this.#count === 1 ? Number.NaN : Math.sqrt(this.#squares / (this.#count - 1)) };
  }
}

/** Keeps one point, breaking timestamp and value ties as influxd does. */
abstract class Selector implements Fold {
  protected value = Number.NaN;
  #era = 0;
  #offsetNs = 0;
  readonly #type: FieldType;

  constructor(type: FieldType) {
    this.#type = type;
  }

  abstract take(values: Float64Array, from: number, to: number, timesNs: Float64Array, era: number): void;

  protected choose(value: number, offsetNs: number, era: number): void {
    this.value = value;
    this.#offsetNs = offsetNs;
    this.#era = era;
  }

  /** Negative if the timestamp is before the chosen point's. */
  protected order(offsetNs: number, era: number): number {
    return era === this.#era ? offsetNs - this.#offsetNs : era - this.#era;
  }

  protected get isEmpty(): boolean {
    return Number.isNaN(this.value);
  }

  protected get isBoolean(): boolean {
    return this.#type === 'boolean';
  }

  result(): VectorResult | undefined {
    if (this.isEmpty) return undefined;
    return { value: this.isBoolean ? this.value !== 0 : this.value, timeNs: toTimeNs(this.#era, this.#offsetNs) };
  }
}

class First extends Selector {
  take(values: Float64Array, from: number, to: number, timesNs: Float64Array, era: number): void {
    let at = from;
    while (at < to && Number.isNaN(values[at])) at++;
    if (at === to) return;
    const value = values[at] as number;
    const offsetNs = timesNs[at] as number;
    const order = this.isEmpty ? -1 : this.order(offsetNs, era);
    const wins = this.isBoolean ? value < this.value : value > this.value;
    if (order < 0 || (order === 0 && wins)) this.choose(value, offsetNs, era);
  }
}

class Last extends Selector {
  take(values: Float64Array, from: number, to: number, timesNs: Float64Array, era: number): void {
    let at = to - 1;
    while (at >= from && Number.isNaN(values[at])) at--;
    if (at < from) return;
    const value = values[at] as number;
    const offsetNs = timesNs[at] as number;
    const order = this.isEmpty ? 1 : this.order(offsetNs, era);
    if (order > 0 || (order === 0 && value > this.value)) this.choose(value, offsetNs, era);
  }

  takeRollups({ last }: RolledUp, from: number, to: number, timesNs: Float64Array, era: number): void {
    this.take(last, from, to, timesNs, era);
  }
}

class Extreme extends Selector {
  readonly #sign: number;

  constructor(type: FieldType, sign: 1 | -1) {
    super(type);
    this.#sign = sign;
  }

  take(values: Float64Array, from: number, to: number, timesNs: Float64Array, era: number): void {
    const sign = this.#sign;
    let best = Number.POSITIVE_INFINITY;
    let bestAt = -1;
    for (let at = from; at < to; at++) {
      const value = (values[at] as number) * sign;
      if (value < best) {
        best = value;
        bestAt = at;
      }
    }
    if (bestAt < 0) return;
    const value = values[bestAt] as number;
    const offsetNs = timesNs[bestAt] as number;
    const chosen = this.value * sign;
    if (this.isEmpty || best < chosen || (best === chosen && this.order(offsetNs, era) < 0)) {
      this.choose(value, offsetNs, era);
    }
  }

  takeRollups({ min, max }: RolledUp, from: number, to: number, timesNs: Float64Array, era: number): void {
    this.take(this.#sign === 1 ? min : max, from, to, timesNs, era);
  }
}

function total(values: Float64Array, from: number, to: number): number {
  let sum = 0;
  for (let at = from; at < to; at++) {
    const value = values[at] as number;
    if (!Number.isNaN(value)) sum += value;
  }
  return sum;
}

const NUMERIC: ReadonlySet<string> = new Set(['sum', 'mean', 'spread', 'stddev']);

/** A factory for the function's columnar aggregator; undefined if it has none for this type. `size` is percentile's percentage. */
export function foldsFor(name: string, type: FieldType, size = 0): (() => Fold) | undefined {
  if (name === 'count') return () => new Count();
  if (type === 'string' || (type === 'boolean' && NUMERIC.has(name))) return undefined;
  switch (name) {
    case 'sum':
      return () => new Sum();
    case 'mean':
      return () => new Mean();
    case 'spread':
      return () => new Spread();
    case 'stddev':
      return () => new StdDev();
    case 'first':
      return () => new First(type);
    case 'last':
      return () => new Last(type);
    case 'min':
      return () => new Extreme(type, 1);
    case 'max':
      return () => new Extreme(type, -1);
    case 'median':
      return type === 'boolean' ? undefined : () => new Median();
    case 'percentile':
      return type === 'boolean' ? undefined : () => new Percentile(size);
    default:
      return undefined;
  }
}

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

class Median extends Sorted {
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
class Percentile extends Sorted {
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

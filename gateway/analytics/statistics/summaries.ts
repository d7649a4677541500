import { ByteWriter } from '../../../core/bytes/index.ts';
import { readBytes } from './read-bytes.ts';
import { DdSketch, HyperLogLog } from './sketches/index.ts';

/** What a cell holds. Two of one kind can be merged, in any order; bytes and back are the same summary. */
export interface Summary<T> {
  /** Readings that it tells of. */
  readonly count: number;
  merge(other: T): void;
  encode(): Uint8Array;
}

/** The numbers that a metric had. */
export class Numbers implements Summary<Numbers> {
  sum = 0;
  min = Number.POSITIVE_INFINITY;
  max = Number.NEGATIVE_INFINITY;
  #sketch = new DdSketch();

  get count(): number {
    return this.#sketch.count;
  }

  get mean(): number {
    return this.sum / this.count;
  }

  add(value: number): void {
    this.#addAll(value, value, value);
    this.#sketch.add(value);
  }

  merge(other: Numbers): void {
    this.#addAll(other.sum, other.min, other.max);
    this.#sketch.merge(other.#sketch);
  }

  /** Within RELATIVE_ERROR of the value that this part of all lies below, 0 to 1. Undefined without any. */
  quantile(part: number): number | undefined {
    const value = this.#sketch.quantile(part);
    return value === undefined ? undefined : Math.min(this.max, Math.max(this.min, value));
  }

  encode(): Uint8Array {
    writer.reset();
    for (const value of [this.sum, this.min, this.max]) writer.finite(value);
    this.#sketch.encode(writer);
    return Uint8Array.from(writer.written());
  }

  /** Undefined for what is none. */
  static decode(bytes: unknown): Numbers | undefined {
    return readBytes(bytes, (reader) => {
      const numbers = new Numbers();
      numbers.#addAll(reader.finite(), reader.finite(), reader.finite());
      numbers.#sketch = DdSketch.decode(reader);
      return numbers;
    });
  }

  #addAll(sum: number, min: number, max: number): void {
    // A sum beyond what a number can be would be none that can be stored.
    this.sum = Math.max(-Number.MAX_VALUE, Math.min(Number.MAX_VALUE, this.sum + sum));
    this.min = Math.min(this.min, min);
    this.max = Math.max(this.max, max);
  }
}

/** How many readings there were, and of how many devices. */
export class Devices implements Summary<Devices> {
  count = 0;
  #sketch = new HyperLogLog();

  /** `hash`: that of `deviceName`, on which all gateways agree. */
  add(hash: number): void {
    this.count++;
    this.#sketch.add(hash);
  }

  merge(other: Devices): void {
    this.count += other.count;
    this.#sketch.merge(other.#sketch);
  }

  /** Different devices, within a few times DISTINCT_ERROR. */
  distinct(): number {
    return this.#sketch.estimate();
  }

  encode(): Uint8Array {
    writer.reset();
    writer.varint(this.count);
    this.#sketch.encode(writer);
    return Uint8Array.from(writer.written());
  }

  /** Undefined for what is none. */
  static decode(bytes: unknown): Devices | undefined {
    return readBytes(bytes, (reader) => {
      const devices = new Devices();
      devices.count = reader.varint();
      devices.#sketch = HyperLogLog.decode(reader);
      return devices;
    });
  }
}

const writer = new ByteWriter();

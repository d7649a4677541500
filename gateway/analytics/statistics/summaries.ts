import { ByteWriter } from '../../../core/base/bytes/index.ts';
import { readBytes } from './read-bytes.ts';
import { DdSketch, HyperLogLog } from './sketches/index.ts';

/** A mergeable summary of one time window's readings. Merging is order-independent, and encoding is lossless. */
export interface Summary<T> {
  readonly count: number;
  merge(other: T): void;
  encode(): Uint8Array;
}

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

  /** `part` is from 0 to 1. Accurate to RELATIVE_ERROR; undefined if empty. */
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

  /** Undefined for invalid bytes. */
  static decode(bytes: unknown): Numbers | undefined {
    return readBytes(bytes, (reader) => {
      const numbers = new Numbers();
      numbers.#addAll(reader.finite(), reader.finite(), reader.finite());
      numbers.#sketch = DdSketch.decode(reader);
      return numbers;
    });
  }

  #addAll(sum: number, min: number, max: number): void {
    // Clamps the sum, since Infinity cannot be encoded.
    this.sum = Math.max(-Number.MAX_VALUE, Math.min(Number.MAX_VALUE, this.sum + sum));
    this.min = Math.min(this.min, min);
    this.max = Math.max(this.max, max);
  }
}

export class Devices implements Summary<Devices> {
  count = 0;
  #sketch = new HyperLogLog();

  /** `hash` comes from `deviceName`, so it is the same at every gateway. */
  add(hash: number): void {
    this.count++;
    this.#sketch.add(hash);
  }

  merge(other: Devices): void {
    this.count += other.count;
    this.#sketch.merge(other.#sketch);
  }

  /** An estimate, within a few times DISTINCT_ERROR. */
  distinct(): number {
    return this.#sketch.estimate();
  }

  encode(): Uint8Array {
    writer.reset();
    writer.varint(this.count);
    this.#sketch.encode(writer);
    return Uint8Array.from(writer.written());
  }

  /** Undefined for invalid bytes. */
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

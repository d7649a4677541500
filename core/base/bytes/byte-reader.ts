import { isUtf8 } from 'node:buffer';

const TWO_POW_28 = 2 ** 28;

/**
 * Reads binary fields in sequence. Invalid or truncated input throws `fault(description)`. A length prefix never causes an
 * allocation beyond the input's size.
 */
export class ByteReader {
  readonly #bytes: Buffer;
  readonly #fault: (detail: string) => Error;
  #at: number;

  constructor(bytes: Buffer, fault: (detail: string) => Error, at = 0) {
    this.#bytes = bytes;
    this.#fault = fault;
    this.#at = at;
  }

  get at(): number {
    return this.#at;
  }

  get hasMore(): boolean {
    return this.#at < this.#bytes.length;
  }

  byte(): number {
    return this.#bytes[this.#take(1)] as number;
  }

  flag(): boolean {
    const value = this.byte();
    if (value > 1) throw this.#fault(`Invalid flag value ${value}.`);
    return value === 1;
  }

  /** Unsigned LEB128. */
  varint(max = Number.MAX_SAFE_INTEGER): number {
    const bytes = this.#bytes;
    let at = this.#at;
    let value = 0;
    let byte = 0x80;
    for (let shift = 0; byte >= 0x80 && at < bytes.length && shift <= 49; shift += 7) {
      byte = bytes[at++] as number;
      // Multiply instead of shifting from bit 28 on, because JavaScript shifts are limited to 32 bits.
      value = shift < 28 ? value | ((byte & 0x7f) << shift) : value + (byte & 0x7f) * 2 ** (shift - 28) * TWO_POW_28;
    }
    if (byte >= 0x80 || value > max) throw this.#fault('A number is truncated or out of range.');
    this.#at = at;
    return value;
  }

  /** An unsigned big-endian integer of `width` bytes. */
  uint(width: 1 | 2 | 4): number {
    return this.#bytes.readUIntBE(this.#take(width), width);
  }

  /** UTF-8 after a length of `width` bytes. Unlike `text`, it is not validated. */
  prefixedText(width: 1 | 2): string {
    const start = this.#take(this.uint(width));
    return this.#bytes.toString('utf8', start, this.#at);
  }

  double(): number {
    return this.#bytes.readDoubleBE(this.#take(8));
  }

  finite(): number {
    const value = this.double();
    if (!Number.isFinite(value)) throw this.#fault('A number is not finite.');
    return value;
  }

  skip(length: number): void {
    this.#take(length);
  }

  /** Returns a view, not a copy. */
  bytes(length: number): Buffer {
    const start = this.#take(length);
    return this.#bytes.subarray(start, start + length);
  }

  /** A view of varint-length-prefixed bytes. */
  sized(bytesMax?: number): Buffer {
    return this.bytes(this.varint(bytesMax));
  }

  /** A list with a varint count. It grows as items are read, so a false count allocates nothing. */
  list<T>(readItem: (reader: this) => T): T[] {
    const count = this.varint();
    const items: T[] = [];
    for (let read = 0; read < count; read++) items.push(readItem(this));
    return items;
  }

  /** An enum, encoded as a one-byte index. */
  oneOf<T>(values: readonly T[]): T {
    const place = this.byte();
    const value = values[place];
    if (value === undefined) throw this.#fault(`Unknown enum index ${place}.`);
    return value;
  }

  /** UTF-8 with a varint length prefix. */
  text(bytesMax: number): string {
    const bytes = this.sized(bytesMax);
    if (!isUtf8(bytes)) throw this.#fault('A string is not valid UTF-8.');
    return bytes.toString('utf8');
  }

  expectEnd(): void {
    if (this.hasMore) throw this.#fault(`${this.#bytes.length - this.#at} unexpected trailing bytes.`);
  }

  #take(bytes: number): number {
    const start = this.#at;
    if (start + bytes > this.#bytes.length) throw this.#fault('A field is truncated.');
    this.#at = start + bytes;
    return start;
  }
}

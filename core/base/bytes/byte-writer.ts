import { release } from './release.ts';

const VARINT_BYTES_MAX = 8;
const BYTES_MIN = 256;
const LOOP_BYTES_MAX = 48;
/** Strings below this length have a one-byte length prefix, and character codes below it are ASCII. */
const SHORT_CHARS = 0x80;
const IS_IN_NAME = new Uint8Array(SHORT_CHARS);
for (const char of 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_.-')
  IS_IN_NAME[char.charCodeAt(0)] = 1;

/** Writes binary fields into a growing, reusable buffer. The counterpart of ByteReader. */
export class ByteWriter {
  #buffer: Buffer;
  #at = 0;

  constructor(initialBytes = BYTES_MIN) {
    this.#buffer = Buffer.allocUnsafe(initialBytes);
  }

  get at(): number {
    return this.#at;
  }

  /** Restarts, leaving `at` bytes for the caller to fill in later. */
  reset(at = 0): void {
    this.#reserve(at - this.#at);
    this.#at = at;
  }

  byte(value: number): void {
    this.#reserve(1);
    this.#buffer[this.#at++] = value;
  }

  /** Unsigned LEB128, up to 2^53 - 1. */
  varint(value: number): void {
    this.#reserve(VARINT_BYTES_MAX);
    const buffer = this.#buffer;
    let at = this.#at;
    let rest = value;
    while (rest > 0x7f) {
      // `&` takes the low 32 bits of any number; the division is exact below 2^53.
      buffer[at++] = (rest & 0x7f) | 0x80;
      rest = rest < 0x80000000 ? rest >>> 7 : Math.floor(rest / 0x80);
    }
    buffer[at++] = rest;
    this.#at = at;
  }

  /** An unsigned big-endian integer of `width` bytes. Throws RangeError when the value is too large. */
  uint(width: 1 | 2 | 4, value: number): void {
    this.#reserve(width);
    this.#at = this.#buffer.writeUIntBE(value, this.#at, width);
  }

  /** UTF-8 after a length of `width` bytes. Throws RangeError when the text is too long. */
  prefixedText(width: 1 | 2, value: string): void {
    this.#reserve(width + 3 * value.length);
    const length = this.#buffer.write(value, this.#at + width);
    this.#at = this.#buffer.writeUIntBE(length, this.#at, width) + length;
  }

  finite(value: number): void {
    this.#reserve(8);
    this.#at = this.#buffer.writeDoubleBE(value, this.#at);
  }

  bytes(value: Uint8Array): void {
    this.#reserve(value.length);
    this.#buffer.set(value, this.#at);
    this.#at += value.length;
  }

  /** Copies [start, end) without allocating a view. */
  range(source: Buffer, start: number, end: number): void {
    this.#reserve(end - start);
    this.#at += source.copy(this.#buffer, this.#at, start, end);
  }

  /** Bytes with a varint length prefix. */
  sized(value: Uint8Array): void {
    this.varint(value.length);
    this.bytes(value);
  }

  list<T>(items: readonly T[], writeItem: (writer: this, item: T) => void): void {
    this.varint(items.length);
    for (const item of items) writeItem(this, item);
  }

  /** The value must be ASCII. */
  ascii(value: string): void {
    const { length } = value;
    this.#reserve(length);
    const buffer = this.#buffer;
    const start = this.#at;
    for (let at = 0; at < length; at++) buffer[start + at] = value.charCodeAt(at);
    this.#at = start + length;
  }

  /** Writes a value matching /^[\w.-]+$/. Otherwise writes nothing and returns false. */
  name(value: string): boolean {
    const { length } = value;
    this.#reserve(length);
    const buffer = this.#buffer;
    const start = this.#at;
    for (let at = 0; at < length; at++) {
      const code = value.charCodeAt(at);
      if (IS_IN_NAME[code] !== 1) return false;
      buffer[start + at] = code;
    }
    this.#at = start + length;
    return length > 0;
  }

  utf8(value: string): void {
    this.#reserve(3 * value.length);
    this.#at += this.#buffer.write(value, this.#at);
  }

  /** UTF-8 with a varint length prefix. Returns the byte length. */
  text(value: string): number {
    // Fast path: most values are short names, and a loop beats Buffer.byteLength plus write.
    if (value.length < SHORT_CHARS) {
      const start = this.#at;
      this.byte(value.length);
      if (this.name(value)) return value.length;
      this.#at = start;
    }
    const length = Buffer.byteLength(value);
    this.varint(length);
    this.#reserve(length);
    this.#at += this.#buffer.write(value, this.#at);
    return length;
  }

  /** A view, valid until the next write. */
  written(from = 0): Buffer {
    return this.#buffer.subarray(from, this.#at);
  }

  copy(): Buffer {
    const copied = Buffer.allocUnsafe(this.#at);
    // For a few bytes, a loop beats the native call.
    if (this.#at > LOOP_BYTES_MAX) this.#buffer.copy(copied, 0, 0, this.#at);
    else for (let at = 0; at < this.#at; at++) copied[at] = this.#buffer[at] as number;
    return copied;
  }

  /** Frees a large buffer now. The writer and its views must not be used afterwards. */
  release(): void {
    release(this.#buffer);
  }

  #reserve(bytes: number): void {
    const needed = this.#at + bytes;
    if (needed <= this.#buffer.length) return;
    const grown = Buffer.allocUnsafe(Math.max(needed, 2 * this.#buffer.length));
    this.#buffer.copy(grown, 0, 0, this.#at);
    this.#buffer = grown;
  }
}

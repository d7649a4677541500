/*
 * Chunk sections are 8-byte aligned, so that typed arrays can read them in place. This assumes little-endian, which holds on
 * every Node.js platform but s390x.
 */
const ALIGNMENT_BYTES = 8;
const BYTES_MIN = 64 * 1024;

export class SectionWriter {
  #bytes = new Uint8Array(BYTES_MIN);
  #length = 0;

  get length(): number {
    return this.#length;
  }

  /** Valid until the next write. */
  get bytes(): Uint8Array {
    return this.#bytes.subarray(0, this.#length);
  }

  reset(): void {
    this.#length = 0;
  }

  u32(count: number): Uint32Array {
    const start = this.#reserve(count * 4);
    return new Uint32Array(this.#bytes.buffer, start, count);
  }

  f64(count: number): Float64Array {
    const start = this.#reserve(count * 8);
    return new Float64Array(this.#bytes.buffer, start, count);
  }

  /** Writes length-prefixed bytes. */
  blob(bytes: Uint8Array): void {
    this.u32(2)[0] = bytes.length;
    const start = this.#reserve(bytes.length);
    this.#bytes.set(bytes, start);
  }

  /** Reserves zeroed space. It may reallocate, which invalidates earlier views and references to `#bytes`. */
  #reserve(bytes: number): number {
    const start = this.#length;
    const end = Math.ceil((start + bytes) / ALIGNMENT_BYTES) * ALIGNMENT_BYTES;
    if (end > this.#bytes.length) {
      const grown = new Uint8Array(Math.max(end, this.#bytes.length * 2));
      grown.set(this.#bytes.subarray(0, start));
      this.#bytes = grown;
    }
    this.#bytes.fill(0, start, end);
    this.#length = end;
    return start;
  }
}

/** Reads a SectionWriter's output without copying. The bytes must be 8-byte aligned. */
export class SectionReader {
  readonly #bytes: Uint8Array;
  #at = 0;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
  }

  u32(count: number): Uint32Array {
    return new Uint32Array(this.#bytes.buffer, this.#take(count * 4), count);
  }

  f64(count: number): Float64Array {
    return new Float64Array(this.#bytes.buffer, this.#take(count * 8), count);
  }

  blob(): Uint8Array {
    return this.bytes(this.u32(2)[0] as number);
  }

  bytes(length: number): Uint8Array {
    return new Uint8Array(this.#bytes.buffer, this.#take(length), length);
  }

  /** Throws RangeError past the end, which indicates corruption. */
  #take(bytes: number): number {
    const start = this.#at;
    if (start + bytes > this.#bytes.length) throw new RangeError('a section ends beyond its chunk');
    this.#at = Math.ceil((start + bytes) / ALIGNMENT_BYTES) * ALIGNMENT_BYTES;
    return this.#bytes.byteOffset + start;
  }
}

const LENGTH_BYTES = 4;
const PARTIAL_BYTES_MIN = 256;

/**
 * Splits a byte stream into frames: a big-endian u32 content length, then the content. Memory grows with the bytes received, not
 * the announced length. A frame contained in one chunk is returned as a view.
 */
export class FrameCutter {
  /** Maximum content length; may change between frames. */
  frameBytesMax: number;
  readonly #fault: (detail: string) => Error;
  #partial: Buffer = Buffer.alloc(0);
  #partialBytes = 0;

  /** `fault` creates the error for a length of 0 or above frameBytesMax. */
  constructor(frameBytesMax: number, fault: (detail: string) => Error) {
    this.frameBytesMax = frameBytesMax;
    this.#fault = fault;
  }

  /** Yields the content of each completed frame lazily, so the limit may change between frames. */
  *feed(chunk: Buffer): Generator<Buffer> {
    let at = 0;
    while (this.#partialBytes > 0 && at < chunk.length) {
      const wanted = this.#partialBytes < LENGTH_BYTES ? LENGTH_BYTES : this.#frameBytes(this.#partial, 0);
      const end = Math.min(chunk.length, at + wanted - this.#partialBytes);
      this.#keep(chunk, at, end);
      at = end;
      if (this.#partialBytes < LENGTH_BYTES || this.#partialBytes < this.#frameBytes(this.#partial, 0)) continue;
      const whole = this.#partial.subarray(LENGTH_BYTES, this.#partialBytes);
      this.#partial = Buffer.alloc(0);
      this.#partialBytes = 0;
      yield whole;
    }
    while (at + LENGTH_BYTES <= chunk.length) {
      const end = at + this.#frameBytes(chunk, at);
      if (end > chunk.length) break;
      const whole = chunk.subarray(at + LENGTH_BYTES, end);
      at = end;
      yield whole;
    }
    if (at < chunk.length) this.#keep(chunk, at, chunk.length);
  }

  #frameBytes(bytes: Buffer, at: number): number {
    const length = bytes.readUInt32BE(at);
    if (length === 0 || length > this.frameBytesMax) {
      throw this.#fault(`Invalid frame length ${length}; expected 1 to ${this.frameBytesMax} bytes.`);
    }
    return LENGTH_BYTES + length;
  }

  #keep(chunk: Buffer, start: number, end: number): void {
    const needed = this.#partialBytes + (end - start);
    if (this.#partial.length < needed) {
      const grown = Buffer.allocUnsafeSlow(Math.max(PARTIAL_BYTES_MIN, 2 * this.#partial.length, needed));
      this.#partial.copy(grown, 0, 0, this.#partialBytes);
      this.#partial = grown;
    }
    chunk.copy(this.#partial, this.#partialBytes, start, end);
    this.#partialBytes = needed;
  }
}

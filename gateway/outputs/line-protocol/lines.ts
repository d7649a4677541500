export class Lines {
  readonly bytes: Buffer;
  /** The end offset of each line. */
  readonly #ends: readonly number[];

  constructor(bytes: Buffer, ends: readonly number[]) {
    this.bytes = bytes;
    this.#ends = ends;
  }

  get count(): number {
    return this.#ends.length;
  }

  halves(): [Lines, Lines] {
    const middle = this.count >> 1;
    const cut = this.#ends[middle - 1] ?? 0;
    const second = this.#ends.slice(middle).map((end) => end - cut);
    return [
      new Lines(this.bytes.subarray(0, cut), this.#ends.slice(0, middle)),
      new Lines(this.bytes.subarray(cut), second),
    ];
  }
}

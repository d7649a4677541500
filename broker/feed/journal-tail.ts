/** The cache size: enough for a reader that keeps up. One that is further behind reads from disk. */
const TAIL_BYTES = 2 * 1_024 * 1_024;

/** Caches the latest journal records that the in-process gateway has not read. */
export class JournalTail {
  readonly #bytes = Buffer.allocUnsafeSlow(TAIL_BYTES);
  #firstPosition = 0;
  /** Where each record begins, and where the last one ends. */
  #bounds = [0];

  /** Call for every record, in order. A full cache is cleared. */
  add(position: number, record: Buffer): void {
    const isNext = position === this.#firstPosition + this.#bounds.length - 1;
    if (!isNext || this.#end + record.length > TAIL_BYTES) {
      this.#firstPosition = position;
      this.#bounds = [0];
    }
    if (record.length <= TAIL_BYTES) this.#bounds.push(this.#end + record.copy(this.#bytes, this.#end));
  }

  /** The cached record at `position`, as a view that is valid until the cache changes. */
  at(position: number): Buffer | undefined {
    const index = position - this.#firstPosition;
    if (index < 0 || index >= this.#bounds.length - 1) return undefined;
    return this.#bytes.subarray(this.#bounds[index], this.#bounds[index + 1]);
  }

  /** Evicts earlier records and moves the rest to the buffer's start, so that a quiet node touches few memory pages. */
  dropBelow(position: number): void {
    const count = Math.min(position - this.#firstPosition, this.#bounds.length - 1);
    if (count <= 0) return;
    const start = this.#bounds[count] as number;
    this.#bytes.copyWithin(0, start, this.#end);
    this.#bounds = this.#bounds.slice(count).map((bound) => bound - start);
    this.#firstPosition += count;
  }

  get #end(): number {
    return this.#bounds.at(-1) as number;
  }
}

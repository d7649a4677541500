import { NONE, type ReadingBatch, type Shape } from '../../series/index.ts';

/**
 * The readings that were buffered just before a crash. A broker sends those with an uncommitted cursor again, and without a
 * sequence number only their timestamp identifies them.
 */
export class Rereads {
  readonly #counts = new Map<string, number>();
  #newestMs = Number.NEGATIVE_INFINITY;

  add(batch: ReadingBatch, index: number): void {
    const key = keyOf(batch, index);
    this.#counts.set(key, (this.#counts.get(key) ?? 0) + 1);
    this.#newestMs = Math.max(this.#newestMs, batch.tsMs[index] as number);
  }

  /** Removes the reading, and returns whether it was there. */
  take(batch: ReadingBatch, index: number): boolean {
    if ((batch.tsMs[index] as number) > this.#newestMs) return false;
    const key = keyOf(batch, index);
    const count = this.#counts.get(key) ?? 0;
    if (count > 0) this.#counts.set(key, count - 1);
    return count > 0;
  }
}

function keyOf({ shapes, tsMs, tieBreak, seq }: ReadingBatch, index: number): string {
  // The tie-break identifies the message, even if its device was renamed since.
  const source = tieBreak[index] === NONE ? (shapes[index] as Shape).device.key : tieBreak[index];
  return `${source} ${tsMs[index]} ${seq[index]}`;
}

import { IntervalSet } from '../accounting/index.ts';
import type { Span } from '../buffer/index.ts';

/** All positions below `floor`, and inclusive ranges above it. */
export interface CoverageSnapshot {
  floor: number;
  ranges: [number, number][];
}

/**
 * The buffer positions that a store is done with (written, rejected or dropped): all below `floor`, plus ranges above it while a
 * backlog is being backfilled.
 */
export class Coverage {
  #floor: number;
  readonly #beyond: IntervalSet;

  constructor({ floor, ranges }: CoverageSnapshot = { floor: 0, ranges: [] }) {
    this.#floor = floor;
    this.#beyond = new IntervalSet(ranges);
    this.#rise();
  }

  get floor(): number {
    return this.#floor;
  }

  /** The buffer position after the last record that was written to the store or dropped. */
  get end(): number {
    return Math.max(this.#floor, (this.#beyond.ranges.at(-1)?.[1] ?? -1) + 1);
  }

  /** The number of ranges of buffer positions below `end` that still have to be written to the store. */
  get holes(): number {
    return this.#beyond.ranges.length;
  }

  has(position: number): boolean {
    return position < this.#floor || this.#beyond.has(position);
  }

  add({ from, to }: Span): void {
    if (to <= from || to <= this.#floor) return;
    if (from <= this.#floor) this.#floor = to;
    else this.#beyond.addRange(from, to - 1);
    this.#rise();
  }

  /** The first range of buffer positions below `end` that still has to be written to the store, if any. */
  firstHole(end: number): Span | undefined {
    if (this.#floor >= end) return undefined;
    return { from: this.#floor, to: Math.min(end, this.#beyond.ranges[0]?.[0] ?? end) };
  }

  missingBelow(end: number): number {
    return end <= this.#floor ? 0 : this.#beyond.missingIn(this.#floor, end - 1);
  }

  snapshot(): CoverageSnapshot {
    return { floor: this.#floor, ranges: this.#beyond.ranges.map(([from, to]) => [from, to]) };
  }

  #rise(): void {
    this.#beyond.cut(this.#floor - 1);
    const lowest = this.#beyond.ranges[0];
    if (lowest === undefined || lowest[0] > this.#floor) return;
    this.#beyond.shiftLowest();
    this.#floor = lowest[1] + 1;
  }
}

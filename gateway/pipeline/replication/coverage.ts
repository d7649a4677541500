import { IntervalSet } from '../accounting/index.ts';
import type { Span } from '../buffer/index.ts';

/** As it is saved: all below the floor, and ranges beyond it, both ends included. */
export interface CoverageSnapshot {
  floor: number;
  ranges: [number, number][];
}

/**
 * Which records of the log are done: all below a floor, and ranges beyond it. There is more than one range only while a
 * backlog is made up for beside what comes live.
 */
export class Coverage {
  #floor: number;
  readonly #beyond: IntervalSet;

  constructor({ floor, ranges }: CoverageSnapshot = { floor: 0, ranges: [] }) {
    this.#floor = floor;
    this.#beyond = new IntervalSet(ranges);
    this.#rise();
  }

  /** Every record below is done. */
  get floor(): number {
    return this.#floor;
  }

  /** Behind the last record that is done. */
  get end(): number {
    return Math.max(this.#floor, (this.#beyond.ranges.at(-1)?.[1] ?? -1) + 1);
  }

  /** How many spans beyond the floor are still to be done, the open end not counted. */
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

  /** The lowest span that is not done, cut at `end`; undefined when everything below it is. */
  firstHole(end: number): Span | undefined {
    if (this.#floor >= end) return undefined;
    return { from: this.#floor, to: Math.min(end, this.#beyond.ranges[0]?.[0] ?? end) };
  }

  /** How many records below `end` are not done. */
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

import { eraStartNs } from '../../engine/index.ts';

/** Contiguous windows of equal length, aligned to `offsetNs`. */
export interface Grid {
  lengthNs: bigint;
  offsetNs: bigint;
}

/** The longest window for which a timestamp's offset in its era (time partition) plus a partial window is exact in a double. */
const LENGTH_NS_MAX = 2n ** 52n;

export function isExact({ lengthNs }: Grid): boolean {
  return lengthNs <= LENGTH_NS_MAX;
}

/** The number of a timestamp's window; 0 without a grid. */
export function windowAt(grid: Grid | undefined, timeNs: bigint): number {
  if (grid === undefined) return 0;
  const sinceNs = timeNs - grid.offsetNs;
  return Number((sinceNs < 0n ? sinceNs - grid.lengthNs + 1n : sinceNs) / grid.lengthNs);
}

/** Maps timestamps within one era (eight-week time partition) to GROUP BY windows without BigInt arithmetic. */
export class EraGrid {
  readonly #lengthNs: number;
  /** The window that contains the era's start, and the start's offset in it. */
  readonly #first: number;
  readonly #intoNs: number;

  constructor({ lengthNs, offsetNs }: Grid, era: number) {
    const start = eraStartNs(era) - offsetNs;
    const into = ((start % lengthNs) + lengthNs) % lengthNs;
    this.#lengthNs = Number(lengthNs);
    this.#first = Number((start - into) / lengthNs);
    this.#intoNs = Number(into);
  }

  /** The number of the window that contains a timestamp; window 0 starts at the grid's offset. */
  windowOf(offsetNs: number): number {
    const into = (offsetNs + this.#intoNs) % this.#lengthNs;
    return this.#first + (offsetNs + this.#intoNs - into) / this.#lengthNs;
  }

  /** A window's exclusive end, which may lie beyond the era. */
  endOf(window: number): number {
    return (window - this.#first + 1) * this.#lengthNs - this.#intoNs;
  }
}

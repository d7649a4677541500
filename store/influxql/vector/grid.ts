import { eraStartNs } from '../../engine/index.ts';

/** Windows of one length, side by side over all of time; one of them begins at offsetNs. */
export interface Grid {
  lengthNs: bigint;
  offsetNs: bigint;
}

/** Sums of a stamp in its era and a part of a window stay exact below it. */
const LENGTH_NS_MAX = 2n ** 52n;

export function isExact({ lengthNs }: Grid): boolean {
  return lengthNs <= LENGTH_NS_MAX;
}

/** A grid as seen from an era: which window a stamp is in, without a BigInt per window. */
export class EraGrid {
  readonly #lengthNs: number;
  /** The window in which the era begins, and how far in it that is. */
  readonly #first: number;
  readonly #intoNs: number;

  constructor({ lengthNs, offsetNs }: Grid, era: number) {
    const start = eraStartNs(era) - offsetNs;
    const into = ((start % lengthNs) + lengthNs) % lengthNs;
    this.#lengthNs = Number(lengthNs);
    this.#first = Number((start - into) / lengthNs);
    this.#intoNs = Number(into);
  }

  /** The number of the stamp's window, counted from the one at the grid's offset. */
  windowOf(offsetNs: number): number {
    const into = (offsetNs + this.#intoNs) % this.#lengthNs;
    return this.#first + (offsetNs + this.#intoNs - into) / this.#lengthNs;
  }

  /** The first stamp behind a window; may lie beyond the era. */
  endOf(window: number): number {
    return (window - this.#first + 1) * this.#lengthNs - this.#intoNs;
  }
}

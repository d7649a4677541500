import type { Delta } from '../core/index.ts';

export interface Held {
  from: string;
  delta: Delta;
  atMs: number;
}

/** Deltas that came before what they hang on. Beyond the bound the oldest goes; it is asked for again as all that is late. */
export class HeldDeltas {
  readonly #heldMax: number;
  #held: Held[] = [];
  dropped = 0;

  constructor(heldMax: number) {
    this.#heldMax = heldMax;
  }

  get size(): number {
    return this.#held.length;
  }

  add(held: Held): void {
    this.#held.push(held);
    if (this.#held.length <= this.#heldMax) return;
    this.#held.shift();
    this.dropped++;
  }

  /** Takes out the first that may be joined by now. */
  takeReady(canJoin: (delta: Delta) => boolean): Held | undefined {
    const nth = this.#held.findIndex(({ delta }) => canJoin(delta));
    return nth < 0 ? undefined : this.#held.splice(nth, 1)[0];
  }

  /** Gives up those that have waited since before; returns who sent them. */
  giveUp(beforeMs: number): Set<string> {
    const late = this.#held.filter(({ atMs }) => atMs <= beforeMs);
    this.#held = this.#held.filter(({ atMs }) => atMs > beforeMs);
    return new Set(late.map(({ from }) => from));
  }
}

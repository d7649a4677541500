import type { Delta } from '../core/index.ts';

export interface Held {
  from: string;
  delta: Delta;
  atMs: number;
}

/** Buffers deltas that arrived before their causal dependencies. When full, it drops the oldest, which is requested again later. */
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

  /** Removes and returns the first delta that can now be joined. */
  takeReady(canJoin: (delta: Delta) => boolean): Held | undefined {
    const nth = this.#held.findIndex(({ delta }) => canJoin(delta));
    return nth < 0 ? undefined : this.#held.splice(nth, 1)[0];
  }

  /** Drops the deltas that have waited since `beforeMs` or earlier, and returns the peers that sent them. */
  giveUp(beforeMs: number): Set<string> {
    const late = this.#held.filter(({ atMs }) => atMs <= beforeMs);
    this.#held = this.#held.filter(({ atMs }) => atMs > beforeMs);
    return new Set(late.map(({ from }) => from));
  }
}

/** A semaphore for each peer. Waiting work has not started, so it holds no chunk in memory. */
export class PeerQueues {
  readonly #inFlightMax: number;
  readonly #busy = new Map<string, number>();
  readonly #waiting = new Map<string, (() => void)[]>();

  constructor(inFlightMax: number) {
    this.#inFlightMax = inFlightMax;
  }

  async run<T>(peer: string, work: () => Promise<T>): Promise<T> {
    const busy = this.#busy.get(peer) ?? 0;
    if (busy < this.#inFlightMax) this.#busy.set(peer, busy + 1);
    else {
      const turn = Promise.withResolvers<void>();
      const line = this.#waiting.getOrInsert(peer, []);
      line.push(turn.resolve);
      await turn.promise;
    }
    try {
      return await work();
    } finally {
      // Passes the permit directly to the next waiter, if there is one.
      const next = this.#waiting.get(peer)?.shift();
      if (next !== undefined) next();
      else this.#busy.set(peer, (this.#busy.get(peer) ?? 1) - 1);
    }
  }
}

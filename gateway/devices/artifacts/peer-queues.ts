/** Lets few at a time through for each peer; the others wait in turn, without holding what they are about to send. */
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
      const line = this.#waiting.get(peer) ?? [];
      this.#waiting.set(peer, line);
      line.push(turn.resolve);
      await turn.promise;
    }
    try {
      return await work();
    } finally {
      // Whoever is next takes over the lane.
      const next = this.#waiting.get(peer)?.shift();
      if (next !== undefined) next();
      else this.#busy.set(peer, (this.#busy.get(peer) ?? 1) - 1);
    }
  }
}

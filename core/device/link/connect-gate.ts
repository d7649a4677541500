/** Limits concurrent connects (FIFO) across a fleet: a thousand simultaneous handshakes would overflow listen queues and time out. */
export class ConnectGate {
  readonly #concurrencyMax: number;
  #inFlight = 0;
  /** The queue of waiting connects. It is bounded by the number of devices, since each waits at most once. */
  readonly #waiting: (() => void)[] = [];

  constructor(concurrencyMax: number) {
    this.#concurrencyMax = concurrencyMax;
  }

  /** Waits for a slot, and resolves with an idempotent function that releases it. */
  async enter(): Promise<() => void> {
    if (this.#inFlight >= this.#concurrencyMax) await new Promise<void>((resolve) => this.#waiting.push(resolve));
    else this.#inFlight++;
    let left = false;
    return () => {
      if (left) return;
      left = true;
      const next = this.#waiting.shift();
      // Pass the slot directly to the next waiter, so a newcomer cannot take it.
      if (next === undefined) this.#inFlight--;
      else next();
    };
  }
}

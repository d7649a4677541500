import { LatticeError } from '../base/errors/index.ts';
import type { Clock } from '../base/time/index.ts';

export interface RequestTimes {
  /** Total timeout, including time in the queue. */
  timeoutMs: number;
  signal?: AbortSignal | undefined;
}

/**
 * Numbers one client's requests and keeps those in flight within a window, because the state machine deduplicates only a client's
 * last `sizeMax`. A request beyond the window waits for the oldest to finish.
 */
export class RequestWindow {
  readonly #sizeMax: number;
  readonly #clock: Clock;
  /** Sequence numbers of the requests in flight, oldest first. */
  readonly #inFlight = new Set<number>();
  /** Waiters in arrival order; each is called with its sequence number. */
  readonly #waiting = new Set<(sequence: number) => void>();
  #last = 0;

  constructor(sizeMax: number, clock: Clock) {
    this.#sizeMax = sizeMax;
    this.#clock = clock;
  }

  /**
   * Calls `ask` with the next sequence number and the remaining time. Rejects with COORDINATION_UNAVAILABLE if aborted or timed
   * out in the queue.
   */
  async run<T>({ timeoutMs, signal }: RequestTimes, ask: (sequence: number, leftMs: number) => Promise<T>): Promise<T> {
    const startMs = this.#clock.monotonicMs();
    const sequence = this.#hasRoom ? this.#take() : await this.#wait(timeoutMs, signal);
    try {
      return await ask(sequence, timeoutMs - (this.#clock.monotonicMs() - startMs));
    } finally {
      this.#inFlight.delete(sequence);
      for (const enter of this.#waiting) {
        if (!this.#hasRoom) break;
        this.#waiting.delete(enter);
        enter(this.#take());
      }
    }
  }

  get #hasRoom(): boolean {
    const [oldest = this.#last + 1] = this.#inFlight;
    return this.#last + 1 - oldest < this.#sizeMax;
  }

  #take(): number {
    this.#last += 1;
    this.#inFlight.add(this.#last);
    return this.#last;
  }

  async #wait(timeoutMs: number, signal: AbortSignal | undefined): Promise<number> {
    const { promise, resolve, reject } = Promise.withResolvers<number>();
    const giveUp = (): void => {
      // Remove the waiter from the queue now, or it could be given a sequence number that is never released.
      this.#waiting.delete(resolve);
      const reason = `The request was aborted before it was sent, while queued behind ${this.#inFlight.size} others from the same client.`;
      reject(new LatticeError('COORDINATION_UNAVAILABLE', reason));
    };
    const timer = this.#clock.setTimer(timeoutMs, giveUp);
    signal?.addEventListener('abort', giveUp, { once: true });
    this.#waiting.add(resolve);
    if (signal?.aborted) giveUp();
    try {
      return await promise;
    } finally {
      this.#waiting.delete(resolve);
      timer.cancel();
      signal?.removeEventListener('abort', giveUp);
    }
  }
}

import { LatticeError } from '../../../../core/errors/index.ts';
import type { Clock } from '../../../../core/time/index.ts';

export interface RequestTimes {
  /** For all of it, waiting included. */
  timeoutMs: number;
  signal?: AbortSignal | undefined;
}

/**
 * Numbers the requests of one client, and keeps those under way close together: the agreed state remembers the last `sizeMax` of a
 * client, to carry out each once. Whoever would be further ahead of the oldest waits for it.
 */
export class RequestWindow {
  readonly #sizeMax: number;
  readonly #clock: Clock;
  /** From the oldest on. */
  readonly #underWay = new Set<number>();
  /** From the first that came on; each is called with its number. */
  readonly #waiting = new Set<(sequence: number) => void>();
  #last = 0;

  constructor(sizeMax: number, clock: Clock) {
    this.#sizeMax = sizeMax;
    this.#clock = clock;
  }

  /** Asks with the next number and the time that is left. Rejects with COORDINATION_UNAVAILABLE when it did not get to that. */
  async run<T>({ timeoutMs, signal }: RequestTimes, ask: (sequence: number, leftMs: number) => Promise<T>): Promise<T> {
    const startMs = this.#clock.monotonicMs();
    const sequence = this.#hasRoom ? this.#take() : await this.#wait(timeoutMs, signal);
    try {
      return await ask(sequence, timeoutMs - (this.#clock.monotonicMs() - startMs));
    } finally {
      this.#underWay.delete(sequence);
      for (const enter of this.#waiting) {
        if (!this.#hasRoom) break;
        this.#waiting.delete(enter);
        enter(this.#take());
      }
    }
  }

  get #hasRoom(): boolean {
    const [oldest = this.#last + 1] = this.#underWay;
    return this.#last + 1 - oldest < this.#sizeMax;
  }

  #take(): number {
    this.#last += 1;
    this.#underWay.add(this.#last);
    return this.#last;
  }

  async #wait(timeoutMs: number, signal: AbortSignal | undefined): Promise<number> {
    const { promise, resolve, reject } = Promise.withResolvers<number>();
    const giveUp = (): void => {
      // Lest it gets a number that nobody gives back.
      this.#waiting.delete(resolve);
      const reason = `The request was aborted before it was sent, while queued behind ${this.#underWay.size} others from the same client.`;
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

import { type Clock, type Timer, waitAtMost } from '../../../core/base/time/index.ts';

/** How long feeds keep running after their last use, so that a page reload or a polling script does not restart them. */
export const LINGER_MS = 60_000;
/** Limits the wait for the feeds' first data, so that an offline broker or gateway does not delay the page. */
export const READY_TIMEOUT_MS = 2_000;

export interface Running {
  /** Resolves once the first data has arrived. Never rejects. */
  ready: Promise<unknown>;
  stop(): void;
}

export class Demand {
  readonly #clock: Clock;
  readonly #start: () => Running;
  #running: Running | undefined;
  #linger: Timer | undefined;
  #isStopped = false;

  constructor(clock: Clock, start: () => Running) {
    this.#clock = clock;
    this.#start = start;
  }

  /** Starts the feeds if need be, and keeps them running for LINGER_MS. Resolves once they have their first data. */
  async use(): Promise<void> {
    if (this.#isStopped) return;
    this.#linger?.cancel();
    this.#linger = this.#clock.setTimer(LINGER_MS, () => this.#pause());
    if (this.#running === undefined) {
      const { ready, stop } = this.#start();
      this.#running = { ready: waitAtMost(this.#clock, READY_TIMEOUT_MS, ready), stop };
    }
    await this.#running.ready;
  }

  stop(): void {
    this.#isStopped = true;
    this.#linger?.cancel();
    this.#pause();
  }

  #pause(): void {
    this.#running?.stop();
    this.#running = undefined;
  }
}

/** Values that are deleted once nobody has used them for LINGER_MS, or sooner if there are more than `sizeMax`. */
export class Lingering<Value> {
  readonly #clock: Clock;
  readonly #sizeMax: number;
  /** Least recently used first. */
  readonly #entries = new Map<string, { value: Value; usedMs: number }>();

  constructor(clock: Clock, sizeMax = 20_000) {
    [this.#clock, this.#sizeMax] = [clock, sizeMax];
  }

  /** Does not count as a use. */
  peek(key: string): Value | undefined {
    return this.#entries.get(key)?.value;
  }

  use(key: string, create: () => Value): Value {
    const nowMs = this.#clock.monotonicMs();
    for (const [oldest, { usedMs }] of this.#entries) {
      if (nowMs - usedMs < LINGER_MS && this.#entries.size <= this.#sizeMax) break;
      this.#entries.delete(oldest);
    }
    const value = this.peek(key) ?? create();
    this.#entries.delete(key);
    this.#entries.set(key, { value, usedMs: nowMs });
    return value;
  }
}

import { type Clock, type Timer, waitAtMost } from '../../../core/time/index.ts';

/** How long feeds keep running after their last use, so that a page reload or a polling script does not restart them. */
export const LINGER_MS = 60_000;
/** Limits the wait for the feeds' first data, so that an offline broker or gateway does not delay the page. */
export const READY_TIMEOUT_MS = 2_000;

export interface Running {
  /** Resolves once the first data has arrived. Never rejects. */
  ready: Promise<unknown>;
  /** How long to wait for `ready` beyond READY_TIMEOUT_MS. Called when that first wait ends. */
  extraMs?(): number;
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
      const { ready, extraMs, stop } = this.#start();
      const waitLonger = (): unknown => extraMs?.() && waitAtMost(this.#clock, extraMs(), ready);
      this.#running = { ready: waitAtMost(this.#clock, READY_TIMEOUT_MS, ready).then(waitLonger), stop };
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

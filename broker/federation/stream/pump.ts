import { type Clock, delay } from '../../../core/base/time/index.ts';
import type { DurableLog } from '../../../core/base/wal/index.ts';

export interface PumpOptions {
  journal: DurableLog;
  clock: Clock;
  signal: AbortSignal;
  /** While false, only wake() ends the sleep. */
  hasDestinations: () => boolean;
  onFailed: (error: unknown) => void;
}

const RETRY_MS = 1_000;

/** The send loop. When idle, it sleeps until the journal grows or wake() is called. */
export class Pump {
  readonly #options: PumpOptions;
  #wake: (() => void) | undefined;
  #isWoken = false;
  #waitsForJournal = false;

  constructor(options: PumpOptions) {
    this.#options = options;
  }

  /** Runs until the signal aborts. `send` returns false when idle. */
  async run(send: () => Promise<boolean>): Promise<void> {
    const { clock, signal, onFailed } = this.#options;
    while (!signal.aborted) {
      this.#isWoken = false;
      try {
        if (!(await send())) await this.#pause();
      } catch (error) {
        if (signal.aborted) return;
        // Report the error and retry, because a disk error may be transient.
        onFailed(error);
        await delay(clock, RETRY_MS, signal);
      }
    }
  }

  wake(): void {
    this.#isWoken = true;
    this.#wake?.();
    this.#wake = undefined;
  }

  async #pause(): Promise<void> {
    if (!this.#waitsForJournal && this.#options.hasDestinations()) {
      this.#waitsForJournal = true;
      const { clock, journal, signal, onFailed } = this.#options;
      void journal
        .waitBeyond(journal.durablePosition, signal)
        .catch((error: unknown) => {
          if (!signal.aborted) onFailed(error);
          return delay(clock, RETRY_MS, signal);
        })
        .then(() => {
          this.#waitsForJournal = false;
          this.wake();
        });
    }
    if (this.#isWoken) return;
    await new Promise<void>((resolve) => {
      this.#wake = resolve;
    });
  }
}

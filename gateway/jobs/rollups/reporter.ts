import type { Logger } from 'pino';
import { codeOf, messageOf } from '../../../core/base/errors/index.ts';
import { type Clock, repeat, type Timer } from '../../../core/base/time/index.ts';
import type { Coordinator } from '../../cluster/coordination/index.ts';
import { addTouched } from './book.ts';
import type { TouchedMinutes } from './touched.ts';

const INTERVAL_MS = 10_000;
/**
 * Delay after a minute ends before it is reported for rollup. Most of its readings are stored by then; later ones cause a
 * recomputation.
 */
const REST_MS = 10_000;

export interface TouchReporterOptions {
  touched: TouchedMinutes;
  coordinator: Pick<Coordinator, 'get' | 'range' | 'transaction'>;
  /** Name of this gateway. */
  gateway: string;
  clock: Clock;
  log: Logger;
}

/**
 * Reports the minutes for which this gateway has stored readings, with at most one replicated write a minute. An embedded store tracks its
 * own changes, and needs no reports.
 */
export class TouchReporter {
  readonly #options: TouchReporterOptions;
  readonly #stopped = new AbortController();
  #timer: Timer | undefined;
  #reporting: Promise<void> = Promise.resolve();

  constructor(options: TouchReporterOptions) {
    this.#options = options;
  }

  start(): void {
    this.#timer ??= repeat(this.#options.clock, INTERVAL_MS, () => {
      this.#reporting = this.#report();
      return this.#reporting;
    });
  }

  /** Stops reporting. Idempotent. Unreported minutes are saved with the gateway's progress in writing to the TSDB. */
  async stop(): Promise<void> {
    this.#timer?.cancel();
    this.#stopped.abort();
    await this.#reporting;
  }

  /** Reports the minutes that have ended, keeping them for the next attempt on failure. Never rejects. */
  async #report(): Promise<void> {
    const { touched, coordinator, gateway, clock, log } = this.#options;
    const ended = touched.takeEnded(clock.wallMs() - REST_MS);
    if (ended.length === 0) return;
    try {
      await addTouched(coordinator, gateway, ended, { signal: this.#stopped.signal });
      touched.settle(true);
    } catch (error) {
      touched.settle(false);
      log.debug({ code: codeOf(error), reason: messageOf(error) }, 'rollups are delayed until consensus is available');
    }
  }
}

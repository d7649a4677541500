import type { Logger } from 'pino';
import { codeOf, messageOf } from '../../../../core/errors/index.ts';
import { type Clock, delay } from '../../../../core/time/index.ts';

const PASSING = ['COORDINATION_UNAVAILABLE', 'COORDINATION_TIMEOUT', 'FENCED', 'STORE_UNREACHABLE'];

interface LoopsOptions {
  clock: Clock;
  log: Logger;
  signal: AbortSignal;
}

/** Periodic tasks that cost nothing while idle. */
export class Loops {
  readonly #options: LoopsOptions;
  /** Callbacks that resume the idle loops. */
  readonly #sleepers: (() => void)[] = [];

  constructor(options: LoopsOptions) {
    this.#options = options;
  }

  wake(): void {
    for (const resume of this.#sleepers.splice(0)) resume();
  }

  /** Runs `work` periodically. While `isNeeded` is false it sleeps without a timer, until `wake` is called. */
  async every(intervalMs: number, isNeeded: () => boolean, work: () => Promise<void>): Promise<void> {
    const { clock, log, signal } = this.#options;
    while (!signal.aborted) {
      if (!isNeeded()) {
        await new Promise<void>((resolve) => this.#sleepers.push(resolve));
        continue;
      }
      await work().catch((error: unknown) => {
        const isPassing = PASSING.includes(codeOf(error)) || (error as Error).name === 'AbortError';
        log[isPassing ? 'debug' : 'error'](
          { code: codeOf(error), reason: messageOf(error) },
          'alerting failed; retrying',
        );
      });
      await delay(clock, intervalMs, signal, 'coarse');
    }
  }
}

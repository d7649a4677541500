import type { Logger } from 'pino';
import { codeOf, messageOf } from '../../../../core/base/errors/index.ts';
import { type Clock, delay } from '../../../../core/base/time/index.ts';

/** The intervals at which the engine's parts work. */
export const INTERVAL_MS = { flush: 100, round: 250, report: 1_000, probe: 2_000, archive: 10_000 };
const PASSING = ['COORDINATION_UNAVAILABLE', 'COORDINATION_TIMEOUT', 'FENCED', 'STORE_UNREACHABLE'];

interface LoopsOptions {
  clock: Clock;
  log: Logger;
}

/** Periodic tasks that cost nothing while idle. */
export class Loops {
  readonly #options: LoopsOptions;
  readonly #stopped = new AbortController();
  readonly #running: Promise<void>[] = [];
  /** Callbacks that resume the idle loops. */
  readonly #sleepers: (() => void)[] = [];

  constructor(options: LoopsOptions) {
    this.#options = options;
  }

  get signal(): AbortSignal {
    return this.#stopped.signal;
  }

  wake(): void {
    for (const resume of this.#sleepers.splice(0)) resume();
  }

  /** Makes `stop` wait for a task, which must end when `signal` aborts. */
  add(task: Promise<void>): void {
    this.#running.push(task);
  }

  onStop(listener: () => void): void {
    this.signal.addEventListener('abort', listener);
  }

  /**
   * Runs `work` periodically. While `isNeeded` is false it sleeps without a timer, until `wake` is called. Work that can block, as on a KV
   * write, needs a loop of its own.
   */
  every(intervalMs: number, isNeeded: () => boolean, work: () => Promise<void>): void {
    this.add(this.#run(intervalMs, isNeeded, work));
  }

  async stop(): Promise<void> {
    this.#stopped.abort();
    this.wake();
    await Promise.all(this.#running);
  }

  async #run(intervalMs: number, isNeeded: () => boolean, work: () => Promise<void>): Promise<void> {
    const [{ clock, log }, { signal }] = [this.#options, this];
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

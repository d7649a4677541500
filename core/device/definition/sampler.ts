import { LatticeError } from '../../base/errors/index.ts';
import type { Clock, Timer } from '../../base/time/index.ts';
import type { Values } from '../../protocol/index.ts';

export interface SamplerOptions {
  name: string;
  clock: Clock;
  intervalMs: () => number;
  /** Reads and records. */
  sample: () => Promise<Values>;
  onFailure: (error: unknown) => void;
  /** Called when a reading does not end. Default: `onFailure`. */
  onStuck?: (error: unknown) => void;
}

const STUCK_AFTER_MS = 30_000;

/** Reads a real device on its interval and on request, one reading at a time. Requests during a reading share the next one. */
export class Sampler {
  readonly #options: SamplerOptions;
  #timer: Timer | undefined;
  #running: Promise<unknown> = Promise.resolve();
  #next: Promise<Values> | undefined;

  constructor(options: SamplerOptions) {
    this.#options = options;
  }

  /** Reads now, and then on the interval. Call it again when the interval changes. */
  start(): void {
    const { clock, intervalMs } = this.#options;
    this.#timer?.cancel();
    this.#timer = clock.setTimer(intervalMs(), () => this.start());
    this.request();
  }

  /** Does nothing before `start` or after `stop`. */
  request(): void {
    if (this.#timer !== undefined && this.#next === undefined) this.read().catch(this.#options.onFailure);
  }

  read(): Promise<Values> {
    const { name, clock, sample, onFailure, onStuck = onFailure } = this.#options;
    this.#next ??= this.#running.then(() => {
      this.#next = undefined;
      const message = `${name}: read() has not returned for ${STUCK_AFTER_MS / 1_000} s.`;
      const stuck = clock.setTimer(STUCK_AFTER_MS, () => onStuck(new LatticeError('DEVICE_CODE_FAILED', message)));
      const sampled = sample().finally(() => stuck.cancel());
      this.#running = sampled.catch(() => {});
      return sampled;
    });
    return this.#next;
  }

  /** Resolves when the requested readings are done. */
  async stop(): Promise<void> {
    this.#timer?.cancel();
    this.#timer = undefined;
    await this.#next?.catch(() => {});
    await this.#running;
  }
}

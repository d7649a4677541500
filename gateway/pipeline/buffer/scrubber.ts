import { type Clock, delay } from '../../../core/base/time/index.ts';
import type { DurableLog, LogGap } from '../../../core/base/wal/index.ts';

const STEP_MS = 1_000;
const ROUND_MS_MIN = 60 * 60_000;

export interface ScrubberOptions {
  log: Pick<DurableLog, 'read' | 'firstPosition' | 'durablePosition' | 'gaps'>;
  clock: Clock;
  bytesPerSecond: number;
  /** Called once for each damaged range found since the log was opened, by any reader. */
  onDamage: (gap: LogGap) => void;
  /** Called on a read error; the next step retries. */
  onError: (error: unknown) => void;
}

/**
 * Slowly rereads the log to verify its checksums, so that damage is found while a standby or device may still have the data.
 * Reads may be served from the page cache, so the disk is checked only for evicted pages.
 */
export class Scrubber {
  readonly #options: ScrubberOptions;
  readonly #told = new Set<string>();
  #position = 0;
  #roundStartMs = Number.NEGATIVE_INFINITY;
  readonly #stopped = new AbortController();
  #running: Promise<void> | undefined;
  /** Completed passes. */
  rounds = 0;

  constructor(options: ScrubberOptions) {
    this.#options = options;
    for (const gap of options.log.gaps) this.#told.add(nameOf(gap));
  }

  start(): void {
    if (this.#options.bytesPerSecond > 0) this.#running ??= this.#run();
  }

  /** Resolves when the log may be closed. */
  async stop(): Promise<void> {
    this.#stopped.abort();
    await this.#running;
  }

  /** Verifies the next `bytesPerSecond` bytes of the log: one second's share of a pass. */
  async step(): Promise<void> {
    const { log, clock, bytesPerSecond } = this.#options;
    const isBetween = this.#position >= log.durablePosition;
    if (isBetween) {
      if (clock.monotonicMs() - this.#roundStartMs < ROUND_MS_MIN) return;
      this.#roundStartMs = clock.monotonicMs();
      this.#position = log.firstPosition;
    }
    const end = log.durablePosition;
    const last = (await log.read(this.#position, bytesPerSecond)).at(-1);
    this.#position = (last?.position ?? end - 1) + 1;
    if (this.#position >= log.durablePosition) {
      this.#position = Number.POSITIVE_INFINITY;
      this.rounds++;
    }
    this.#tell();
  }

  async #run(): Promise<void> {
    const { clock, onError } = this.#options;
    const { signal } = this.#stopped;
    for (;;) {
      const isBetween = this.#position === Number.POSITIVE_INFINITY;
      const restMs = isBetween ? this.#roundStartMs + ROUND_MS_MIN - clock.monotonicMs() : 0;
      await delay(clock, Math.max(STEP_MS, restMs), signal);
      if (signal.aborted) return;
      await this.step().catch(onError);
    }
  }

  #tell(): void {
    for (const gap of this.#options.log.gaps) {
      const name = nameOf(gap);
      if (this.#told.has(name)) continue;
      this.#told.add(name);
      this.#options.onDamage(gap);
    }
  }
}

const nameOf = ({ fromPosition, toPosition }: LogGap): string => `${fromPosition}-${toPosition}`;

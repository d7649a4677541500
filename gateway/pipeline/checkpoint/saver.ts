import type { Logger } from 'pino';
import { codeOf, messageOf } from '../../../core/errors/index.ts';
import type { Clock } from '../../../core/time/index.ts';
import type { RecordBuffer } from '../buffer/index.ts';
import { type GatewayProgress, saveProgress } from './file.ts';
import { Reserve } from './reserve.ts';

/** A save tells of every device, and holds all else up while it is put together: of ten thousand devices that takes its time. */
const COST_SHARE_MAX = 0.02;

/**
 * Saves what a gateway knows, one save at a time, and lets the buffer forget what the saved progress covers: it is in the
 * ledger and in every store, and is not needed again.
 */
export class ProgressSaver {
  readonly #path: string;
  readonly #reserve: Reserve;
  readonly #buffer: RecordBuffer;
  readonly #current: () => GatewayProgress;
  readonly #log: Logger;
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  /** Before this it is not worth its time again. */
  #nextMs = Number.NEGATIVE_INFINITY;
  #saving: Promise<void> = Promise.resolve();
  /** What changed last, as text. */
  #saved: string | undefined;
  #isCheckpointAhead: boolean;

  constructor(options: {
    path: string;
    buffer: RecordBuffer;
    current: () => GatewayProgress;
    log: Logger;
    clock: Pick<Clock, 'monotonicMs'>;
    /** See Recovered. If so, save before the first append. */
    isCheckpointAhead?: boolean;
  }) {
    this.#isCheckpointAhead = options.isCheckpointAhead ?? false;
    this.#clock = options.clock;
    this.#path = options.path;
    this.#reserve = new Reserve(`${options.path}.reserve`);
    this.#buffer = options.buffer;
    this.#current = options.current;
    this.#log = options.log;
  }

  /** For every few seconds: saves more seldom where that takes long. What is not saved is read from the log again after a crash. */
  saveNowAndThen(): Promise<void> {
    return this.#clock.monotonicMs() < this.#nextMs ? this.#saving : this.save();
  }

  /** Makes the next save write, for a change of the dedup index alone. */
  invalidate(): void {
    this.#saved = undefined;
  }

  /** Saves, if anything has changed. A failure is logged, and the next call tries again. */
  save(): Promise<void> {
    this.#saving = this.#saving.then(() => this.#saveNow());
    return this.#saving;
  }

  async #saveNow(): Promise<void> {
    const startMs = this.#clock.monotonicMs();
    const progress = this.#current();
    const { takenPosition, replication, written, delivery } = progress;
    // Dead letters that were written again change what is written alone.
    const state = JSON.stringify([takenPosition, replication, written, delivery]);
    if (state === this.#saved) return;
    try {
      // It is saved even if the sync fails, because only a checkpoint frees space. Recovery then fetches the missing records again.
      await this.#buffer.sync();
      const bytes = await this.#reserve.use(() => saveProgress(this.#path, progress));
      this.#saved = state;
      this.#isCheckpointAhead = false;
      this.#buffer.refusal = undefined;
      const endMs = this.#clock.monotonicMs();
      this.#nextMs = endMs + (endMs - startMs) / COST_SHARE_MAX;
      const floors = Object.values(replication.targets).map(({ floor }) => floor);
      await this.#buffer.log.trim(Math.min(takenPosition, replication.settled.floor, ...floors));
      await this.#reserve.keep(bytes);
    } catch (error) {
      // After another crash, the old checkpoint would skip the new records at those positions.
      if (this.#isCheckpointAhead) this.#buffer.refusal = error;
      this.#log.error({ code: codeOf(error), reason: messageOf(error) }, 'failed to save the checkpoint');
    }
  }
}

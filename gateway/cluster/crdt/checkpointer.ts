import type { Logger } from 'pino';
import { codeOf, messageOf } from '../../../core/errors/index.ts';
import type { Delta, VersionVector } from './core/index.ts';
import type { SharedStateCounters } from './options.ts';
import type { StateStore } from './storage/index.ts';

export interface CheckpointerOptions {
  store: StateStore;
  log: Logger;
  counters: Pick<SharedStateCounters, 'persistFailures' | 'checkpoints'>;
  /** What is on the disk. */
  durable: () => VersionVector;
  /** Resolves when all that is known by now is on the disk. */
  flushed: () => Promise<void>;
}

/** Keeps a state on its disk: what is new in the log, and a checkpoint in place of the log when that is long. */
export class Checkpointer {
  readonly #options: CheckpointerOptions;
  #isDiskFailing = false;
  /** The replica has a new name, which the log does not tell. */
  #hasNewName = false;

  constructor(options: CheckpointerOptions) {
    this.#options = options;
  }

  renamed(): void {
    this.#hasNewName = true;
  }

  /** Whether the disk has taken it. */
  async keep(delta: Delta): Promise<boolean> {
    const { store, log, counters } = this.#options;
    try {
      await store.append(delta);
    } catch (error) {
      counters.persistFailures++;
      if (!this.#isDiskFailing)
        log.error(
          { code: codeOf(error), reason: messageOf(error) },
          'failed to persist the CRDT state; replication is paused until a write succeeds',
        );
      this.#isDiskFailing = true;
      return false;
    }
    if (this.#isDiskFailing) log.info('CRDT state is writable again');
    this.#isDiskFailing = false;
    return true;
  }

  checkpointWhenDue(): void {
    const { store } = this.#options;
    // One that is under way may have begun in the old name.
    if (store.isCheckpointing || !(this.#hasNewName || store.isLogLong)) return;
    this.#hasNewName = false;
    void this.checkpoint();
  }

  /** Never rejects. */
  async checkpoint(): Promise<void> {
    const { store, log, counters, durable, flushed } = this.#options;
    try {
      await store.checkpoint(durable(), flushed);
      counters.checkpoints++;
    } catch (error) {
      log.warn(
        { code: codeOf(error), reason: messageOf(error) },
        'CRDT checkpoint failed; the log grows until one succeeds',
      );
    }
  }
}

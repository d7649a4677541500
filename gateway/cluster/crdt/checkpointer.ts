import type { Logger } from 'pino';
import { codeOf, messageOf } from '../../../core/base/errors/index.ts';
import type { Delta, VersionVector } from './core/index.ts';
import type { SharedStateCounters } from './options.ts';
import type { StateStore } from './storage/index.ts';

export interface CheckpointerOptions {
  store: StateStore;
  log: Logger;
  counters: Pick<SharedStateCounters, 'persistFailures' | 'checkpoints'>;
  /** Returns the version vector of the state that is on disk. */
  durable: () => VersionVector;
  /** Resolves once all current writes are on disk. */
  flushed: () => Promise<void>;
}

/** Persists a state: appends deltas to the log, and replaces a long log with a checkpoint. */
export class Checkpointer {
  readonly #options: CheckpointerOptions;
  #isDiskFailing = false;
  /** Whether the replica has a new id that is not persisted yet. Only a checkpoint records the id. */
  #hasNewName = false;

  constructor(options: CheckpointerOptions) {
    this.#options = options;
  }

  renamed(): void {
    this.#hasNewName = true;
  }

  /** Appends the delta and returns whether that succeeded. */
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
    // Wait for a running checkpoint, which may have the old replica id; #hasNewName stays set until then.
    if (store.isCheckpointing || !(this.#hasNewName || store.isLogLong)) return;
    this.#hasNewName = false;
    void this.checkpoint();
  }

  /** Writes a checkpoint of the CRDT state. Logs a failure instead of rejecting. */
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

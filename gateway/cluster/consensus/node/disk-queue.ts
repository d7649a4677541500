import { codeOf } from '../../../../core/base/errors/index.ts';
import { type Clock, delay } from '../../../../core/base/time/index.ts';
import type { PersistBatch } from '../replica/index.ts';
import type { RaftStorage } from '../storage/index.ts';

/** Retry interval while the disk is full. */
const RETRY_MS = 250;
/**
 * Report a full disk again after this many retries (a minute): each report makes a leader try to transfer leadership, which can
 * fail.
 */
const RETRIES_PER_REPORT = 240;

export interface DiskQueueOptions {
  clock: Clock;
  storage: RaftStorage;
  /** The oldest unconfirmed batch is now durable. */
  onPersisted: () => void;
  /** The disk is full (reported once a minute) or has space again. Nothing is confirmed while it is full. */
  onFull: (isFull: boolean, error?: unknown) => void;
  /** The disk failed with an error that retrying cannot fix. */
  onFailed: (error: unknown) => void;
}

/**
 * Writes batches in order, one write at a time, merging the batches that arrive meanwhile. If the disk is full, the batch is
 * retried indefinitely and blocks later ones; the group continues on the other members' disks.
 */
export class DiskQueue {
  readonly #options: DiskQueueOptions;
  #waiting: PersistBatch[] = [];
  #isWriting = false;
  #stopped = false;
  #idle: Promise<void> = Promise.resolve();

  constructor(options: DiskQueueOptions) {
    this.#options = options;
  }

  write(batch: PersistBatch): void {
    this.#waiting.push(batch);
    if (!this.#isWriting) this.#idle = this.#writeAll();
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    await this.#idle;
  }

  async #writeAll(): Promise<void> {
    this.#isWriting = true;
    while (this.#waiting.length > 0 && !this.#stopped) {
      const batches = takeTogether(this.#waiting);
      if (!(await this.#persist(together(batches)))) return;
      for (const _ of batches) this.#options.onPersisted();
    }
    this.#isWriting = false;
  }

  /** Returns false if the write was abandoned. */
  async #persist(batch: PersistBatch): Promise<boolean> {
    const { clock, storage, onFull, onFailed } = this.#options;
    for (let tries = 0; !this.#stopped; tries++) {
      try {
        await storage.persist(batch);
        if (tries > 0) onFull(false);
        return true;
      } catch (error) {
        const code = codeOf(error);
        if (code !== 'DISK_FULL' && code !== 'LOG_FULL') {
          onFailed(error);
          return false;
        }
        if (tries % RETRIES_PER_REPORT === 0) onFull(true, error);
        await delay(clock, RETRY_MS);
      }
    }
    return false;
  }
}

/** Removes the leading batches that can be merged. A snapshot replaces the log, so it starts a new write. */
function takeTogether(waiting: PersistBatch[]): PersistBatch[] {
  const next = waiting.findIndex(({ snapshot }, nth) => nth > 0 && snapshot !== undefined);
  return waiting.splice(0, next === -1 ? waiting.length : next);
}

/** Merges batches. Entries keep their order, so the later of two with the same index wins, as with separate writes. */
function together(batches: readonly PersistBatch[]): PersistBatch {
  const [first] = batches;
  if (batches.length === 1 && first !== undefined) return first;
  return {
    snapshot: first?.snapshot,
    hardState: batches.findLast(({ hardState }) => hardState !== undefined)?.hardState,
    entries: batches.flatMap(({ entries }) => entries),
  };
}

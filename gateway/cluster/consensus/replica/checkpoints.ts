import type { Snapshot } from '../raft/index.ts';
import type { ReplicaStorage } from './replica-storage.ts';

export interface CheckpointPolicy {
  checkpointEntries: number;
  checkpointBytes: number;
  trailingEntries: number;
}

/** Of the state, taken in one step: some milliseconds of work, so that a large one does not silence a leader. */
const PIECES_PER_STEP = 16;
/** Of the entries that are kept behind a checkpoint: they stand in memory, and each may be as large as a message. */
const TRAILING_BYTES_MAX = 32 * 1024 * 1024;
/** The same while a member needs more: one that is sent a snapshot goes on behind it, or it would need the next one, for ever. */
const AWAITED_BYTES_MAX = 4 * TRAILING_BYTES_MAX;
/** And at most as many entries as between so many checkpoints. */
const AWAITED_CHECKPOINTS_MAX = 20;
/** A large state is written out so many times more seldom at most, or the log would grow too long. */
const RARER_MAX = 8;

/**
 * When the state is written out as a whole, so that the log below may go: after so many entries or bytes, and, where the state is larger
 * than those bytes, after as many times more. One at a time: it is taken piece by piece, and then written.
 */
export class Checkpoints {
  readonly #policy: CheckpointPolicy;
  readonly #storage: ReplicaStorage;
  #entries = 0;
  #bytes = 0;
  #isDemanded = false;
  /** Of the newest that is known. */
  #stateBytes = 0;
  #taking: { metadata: Snapshot['metadata']; pieces: Iterator<Uint8Array>; taken: Uint8Array[] } | undefined;
  #writing: Snapshot | undefined;

  constructor(policy: CheckpointPolicy, storage: ReplicaStorage) {
    this.#policy = policy;
    this.#storage = storage;
  }

  noteApplied(bytes: number): void {
    this.#entries += 1;
    this.#bytes += bytes;
  }

  /** One is due whatever the amount. */
  demand(): void {
    this.#isDemanded = true;
  }

  get isTaking(): boolean {
    return this.#taking !== undefined;
  }

  get isDue(): boolean {
    if (this.#taking !== undefined || this.#writing !== undefined) return false;
    if (this.#isDemanded) return true;
    const { checkpointEntries, checkpointBytes } = this.#policy;
    const rarer = Math.min(RARER_MAX, Math.max(1, this.#stateBytes / checkpointBytes));
    return this.#entries >= rarer * checkpointEntries || this.#bytes >= rarer * checkpointBytes;
  }

  /** The pieces are of the state as it is now, whenever they are taken. */
  begin(metadata: Snapshot['metadata'], pieces: Iterable<Uint8Array>): void {
    this.#taking = { metadata, pieces: pieces[Symbol.iterator](), taken: [] };
    this.#countAnew();
  }

  /** Takes some pieces; returns the snapshot once it is whole, for it to be written. */
  take(): Snapshot | undefined {
    if (this.#taking === undefined) return undefined;
    const { metadata, pieces, taken } = this.#taking;
    for (let count = 0; count < PIECES_PER_STEP; count++) {
      const next = pieces.next();
      if (!next.done) {
        taken.push(next.value);
        continue;
      }
      this.#taking = undefined;
      this.#writing = { metadata, data: Buffer.concat(taken) };
      this.#stateBytes = this.#writing.data.length;
      return this.#writing;
    }
    return undefined;
  }

  /** The state was replaced by a newer one of so many bytes. */
  replaced(stateBytes: number): void {
    this.#taking = undefined;
    this.#stateBytes = stateBytes;
    this.#countAnew();
  }

  /** It is on disk. Others that are catching up need the entries from `awaited` on. */
  written(index: number, awaited: number): void {
    const snapshot = this.#writing;
    if (snapshot?.metadata.index !== index) throw new Error(`No checkpoint at ${index} was being written.`);
    this.#writing = undefined;
    // A leader's snapshot may have replaced everything meanwhile.
    if (index <= this.#storage.snapshotIndex) return;
    this.#storage.createSnapshot(index, snapshot.metadata.confState, snapshot.data);
    const { trailingEntries, checkpointEntries } = this.#policy;
    const usual = this.#storage.leaving(TRAILING_BYTES_MAX, Math.max(0, index - trailingEntries), index);
    const needed = Math.max(0, awaited - 1, index - AWAITED_CHECKPOINTS_MAX * checkpointEntries);
    const upTo = Math.min(usual, this.#storage.leaving(AWAITED_BYTES_MAX, needed, index));
    if (upTo >= this.#storage.firstIndex()) this.#storage.compact(upTo);
  }

  #countAnew(): void {
    this.#entries = 0;
    this.#bytes = 0;
    this.#isDemanded = false;
  }
}

import type { Snapshot } from '../raft/index.ts';
import type { ReplicaStorage } from './replica-storage.ts';

export interface CheckpointPolicy {
  checkpointEntries: number;
  checkpointBytes: number;
  trailingEntries: number;
}

/** Snapshot chunks serialised per step: a few milliseconds of work, so that a large state does not stall a leader's heartbeats. */
const PIECES_PER_STEP = 16;
/** Size limit for the log entries kept behind a checkpoint for lagging members. They stay in memory, and each may be large. */
const TRAILING_BYTES_MAX = 32 * 1024 * 1024;
/**
 * Size limit for the retained log entries while a member is catching up. Without the entries after its snapshot, it would need
 * new snapshots forever.
 */
const AWAITED_BYTES_MAX = 4 * TRAILING_BYTES_MAX;
/** A member that is catching up holds back compaction by at most this many checkpoint intervals. */
const AWAITED_CHECKPOINTS_MAX = 20;
/** Maximum factor by which a large state lengthens the checkpoint interval, so that the log does not grow too long. */
const INTERVAL_FACTOR_MAX = 8;

/**
 * Schedules snapshots of the whole state, which allow log compaction. One is due after a number of entries or bytes, scaled up
 * when the state is larger than that byte limit. Only one runs at a time: it is serialised in chunks and then written.
 */
export class Checkpoints {
  readonly #policy: CheckpointPolicy;
  readonly #storage: ReplicaStorage;
  #entries = 0;
  #bytes = 0;
  #isDemanded = false;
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
    const rarer = Math.min(INTERVAL_FACTOR_MAX, Math.max(1, this.#stateBytes / checkpointBytes));
    return this.#entries >= rarer * checkpointEntries || this.#bytes >= rarer * checkpointBytes;
  }

  /** Starts a checkpoint. `pieces` must yield the state as of this call, however late it is iterated. */
  begin(metadata: Snapshot['metadata'], pieces: Iterable<Uint8Array>): void {
    this.#taking = { metadata, pieces: pieces[Symbol.iterator](), taken: [] };
    this.#resetCounts();
  }

  /** Serialises some chunks, and returns the snapshot to write once it is complete. */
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

  /** Call when a received snapshot has replaced the state. */
  replaced(stateBytes: number): void {
    this.#taking = undefined;
    this.#stateBytes = stateBytes;
    this.#resetCounts();
  }

  /** Compacts the log once the checkpoint is durable. Members that are catching up need the entries from `awaited` on. */
  written(index: number, awaited: number): void {
    const snapshot = this.#writing;
    if (snapshot?.metadata.index !== index) throw new Error(`No checkpoint at ${index} was being written.`);
    this.#writing = undefined;
    // Skip the compaction if a snapshot from the leader has replaced the log meanwhile.
    if (index <= this.#storage.snapshotIndex) return;
    this.#storage.createSnapshot(index, snapshot.metadata.confState, snapshot.data);
    const { trailingEntries, checkpointEntries } = this.#policy;
    const usual = this.#storage.leaving(TRAILING_BYTES_MAX, Math.max(0, index - trailingEntries), index);
    const needed = Math.max(0, awaited - 1, index - AWAITED_CHECKPOINTS_MAX * checkpointEntries);
    const upTo = Math.min(usual, this.#storage.leaving(AWAITED_BYTES_MAX, needed, index));
    if (upTo >= this.#storage.firstIndex()) this.#storage.compact(upTo);
  }

  #resetCounts(): void {
    this.#entries = 0;
    this.#bytes = 0;
    this.#isDemanded = false;
  }
}

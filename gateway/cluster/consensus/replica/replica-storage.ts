import { MemoryStorage, NO_LIMIT, type Snapshot, StorageError } from '../raft/index.ts';

/** A replica's log. Withholds a snapshot that predates the newest member, which would reject it and be sent it again in a loop. */
export class ReplicaStorage extends MemoryStorage {
  /** Index of the entry that added the newest member. */
  sentFromIndex = 0;

  get snapshotIndex(): number {
    return super.snapshot().metadata.index;
  }

  /** The index to compact to, at least `from`, that leaves at most bytesMax of entries up to `index`. */
  leaving(bytesMax: number, from: number, index: number): number {
    const low = Math.max(from + 1, this.firstIndex());
    let bytes = 0;
    const kept = low > index ? [] : this.entries(low, index + 1, NO_LIMIT);
    const last = kept.findLast(({ data }) => {
      bytes += data.length;
      return bytes > bytesMax;
    });
    return last?.index ?? from;
  }

  /** The latest snapshot. Throws StorageError snapshotTemporarilyUnavailable if it predates the newest member. */
  override snapshot(): Snapshot {
    const snapshot = super.snapshot();
    if (snapshot.metadata.index < this.sentFromIndex) throw new StorageError('snapshotTemporarilyUnavailable');
    return snapshot;
  }
}

import { MemoryStorage, NO_LIMIT, type Snapshot, StorageError } from '../raft/index.ts';

/**
 * The log of a replica, whose snapshot is not sent while it is of before the newest member: that one would not take it, and would be
 * sent it again at once.
 */
export class ReplicaStorage extends MemoryStorage {
  /** Index of the entry that took the newest member in. */
  sentFromIndex = 0;

  get snapshotIndex(): number {
    return super.snapshot().metadata.index;
  }

  /** What to compact to, `from` or more, so that up to `index` at most so many bytes are left. */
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

  /** Throws StorageError snapshotTemporarilyUnavailable. */
  override snapshot(): Snapshot {
    const snapshot = super.snapshot();
    if (snapshot.metadata.index < this.sentFromIndex) throw new StorageError('snapshotTemporarilyUnavailable');
    return snapshot;
  }
}

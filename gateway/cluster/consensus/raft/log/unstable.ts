import { RaftInvariantError } from '../errors.ts';
import type { Entry, Snapshot } from '../types.ts';

/**
 * The tail of the log that is not yet persisted: entries from `offset` on, and any received snapshot that precedes them. Entries
 * below `offsetInProgress` are being written.
 */
export class Unstable {
  snapshot: Snapshot | undefined;
  offset: number;
  offsetInProgress: number;
  #entries: Entry[] = [];
  #snapshotInProgress = false;

  constructor(offset: number) {
    this.offset = offset;
    this.offsetInProgress = offset;
  }

  /** Number of entries not yet persisted, including those being written. */
  get length(): number {
    return this.#entries.length;
  }

  /** Index of the first entry after the snapshot; undefined without one. */
  firstIndex(): number | undefined {
    return this.snapshot === undefined ? undefined : this.snapshot.metadata.index + 1;
  }

  /** Index of the last unpersisted entry, or else of the pending snapshot; undefined if there is neither. */
  lastIndex(): number | undefined {
    if (this.#entries.length > 0) return this.offset + this.#entries.length - 1;
    return this.snapshot?.metadata.index;
  }

  /** The term of the entry at `index`; undefined if the index is outside the unpersisted tail of the log. */
  term(index: number): number | undefined {
    if (index >= this.offset) return this.#entries[index - this.offset]?.term;
    return this.snapshot?.metadata.index === index ? this.snapshot.metadata.term : undefined;
  }

  hasNextEntries(): boolean {
    return this.offset + this.#entries.length > this.offsetInProgress;
  }

  /** The entries not yet submitted to storage. */
  nextEntries(): Entry[] {
    return this.hasNextEntries() ? this.#entries.slice(this.offsetInProgress - this.offset) : [];
  }

  /** The snapshot, unless it was already submitted to storage. */
  nextSnapshot(): Snapshot | undefined {
    return this.#snapshotInProgress ? undefined : this.snapshot;
  }

  /** Marks all entries and the snapshot as submitted to storage. */
  acceptInProgress(): void {
    this.offsetInProgress = this.offset + this.#entries.length;
    if (this.snapshot !== undefined) this.#snapshotInProgress = true;
  }

  /**
   * Marks entries up to (term, index) as persisted. Ignored if that entry was overwritten during the write: its replacement needs
   * its own confirmation.
   */
  stableTo(index: number, term: number): void {
    if (index < this.offset || this.term(index) !== term) return;
    const count = index + 1 - this.offset;
    this.#entries = count === this.#entries.length ? [] : this.#entries.slice(count);
    this.offset = index + 1;
    this.offsetInProgress = Math.max(this.offsetInProgress, this.offset);
  }

  stableSnapshotTo(index: number): void {
    if (this.snapshot?.metadata.index !== index) return;
    this.snapshot = undefined;
    this.#snapshotInProgress = false;
  }

  restore(snapshot: Snapshot): void {
    this.offset = snapshot.metadata.index + 1;
    this.offsetInProgress = this.offset;
    this.#entries = [];
    this.snapshot = snapshot;
    this.#snapshotInProgress = false;
  }

  /** Appends entries, overwriting the log from the first entry's index on. */
  truncateAndAppend(entries: readonly Entry[]): void {
    const from = entries[0]!.index;
    if (from <= this.offset) {
      // The new entries replace the whole unstable tail and possibly persisted entries, so all of them must be written.
      this.offset = from;
      this.offsetInProgress = from;
      this.#entries = [];
    } else if (from < this.offset + this.#entries.length) {
      this.#entries.length = from - this.offset;
      this.offsetInProgress = Math.min(this.offsetInProgress, from);
    } else if (from > this.offset + this.#entries.length) {
      throw new RaftInvariantError(
        `unstable log ends before ${this.offset + this.#entries.length}, cannot append at ${from}`,
      );
    }
    for (let at = 0; at < entries.length; at++) this.#entries.push(entries[at]!);
  }

  /** Entries of [low, high), a copy. */
  slice(low: number, high: number): Entry[] {
    if (low > high || low < this.offset || high > this.offset + this.#entries.length) {
      throw new RaftInvariantError(
        `unstable slice [${low}, ${high}) is out of [${this.offset}, ${this.offset + this.#entries.length})`,
      );
    }
    return this.#entries.slice(low - this.offset, high - this.offset);
  }
}

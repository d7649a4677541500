import { RaftInvariantError } from '../errors.ts';
import { countWithin, entriesBytes } from '../size.ts';
import { type Entry, type Snapshot, type Storage, StorageError } from '../types.ts';
import { Unstable } from './unstable.ts';

/**
 * The whole log: the entries in storage, followed by the `unstable` ones not yet persisted. Invariant: applied <= applying <=
 * committed <= lastIndex.
 */
export class RaftLog {
  readonly storage: Storage;
  readonly unstable: Unstable;
  /** Highest index known to be durable on a majority. */
  committed: number;
  /** Highest index delivered to the application. */
  applying: number;
  /** Highest index that the application has confirmed as applied. */
  applied: number;
  /** Size limit for entries delivered to the application but not yet confirmed. */
  readonly #applyingBytesMax: number;
  #applyingBytes = 0;
  #applyingPaused = false;

  constructor(storage: Storage, applyingBytesMax: number) {
    this.storage = storage;
    this.#applyingBytesMax = applyingBytesMax;
    this.unstable = new Unstable(storage.lastIndex() + 1);
    const compactedTo = storage.firstIndex() - 1;
    this.committed = compactedTo;
    this.applying = compactedTo;
    this.applied = compactedTo;
  }

  firstIndex(): number {
    return this.unstable.firstIndex() ?? this.storage.firstIndex();
  }

  lastIndex(): number {
    return this.unstable.lastIndex() ?? this.storage.lastIndex();
  }

  lastTerm(): number {
    const term = this.term(this.lastIndex());
    if (term === undefined) throw new RaftInvariantError(`the last entry, ${this.lastIndex()}, has no term`);
    return term;
  }

  /** The term of the entry at `index`; undefined if it is compacted or beyond the end. That of firstIndex - 1 is still available. */
  term(index: number): number | undefined {
    const unstableTerm = this.unstable.term(index);
    if (unstableTerm !== undefined) return unstableTerm;
    if (index + 1 < this.firstIndex() || index > this.lastIndex()) return undefined;
    try {
      return this.storage.term(index);
    } catch (error) {
      // The storage may have been compacted since the bounds check above.
      if (isFault(error, 'compacted') || isFault(error, 'unavailable')) return undefined;
      throw error;
    }
  }

  matchTerm(index: number, term: number): boolean {
    return this.term(index) === term;
  }

  /** Whether a log that ends in (term, index) is at least as up to date as this one. Raft, section 5.4.1. */
  isUpToDate(index: number, term: number): boolean {
    const lastTerm = this.lastTerm();
    return term > lastTerm || (term === lastTerm && index >= this.lastIndex());
  }

  /**
   * Appends a leader's entries after (prevTerm, prevIndex) and advances the commit index. Returns the index of the last entry, or
   * undefined if this log has no such previous entry.
   */
  maybeAppend(prevIndex: number, prevTerm: number, entries: readonly Entry[], committed: number): number | undefined {
    if (!this.matchTerm(prevIndex, prevTerm)) return undefined;
    const lastNew = prevIndex + entries.length;
    const news = this.#findNews(entries);
    if (news < entries.length) {
      const conflict = entries[news]!.index;
      if (conflict <= this.committed) {
        throw new RaftInvariantError(`entry ${conflict} conflicts with a committed one (committed ${this.committed})`);
      }
      this.append(news === 0 ? entries : entries.slice(news));
    }
    this.commitTo(Math.min(committed, lastNew));
    return lastNew;
  }

  /** Position of the first entry that is missing from this log or has another term; entries.length if there is none. */
  #findNews(entries: readonly Entry[]): number {
    for (let at = 0; at < entries.length; at++) {
      if (!this.matchTerm(entries[at]!.index, entries[at]!.term)) return at;
    }
    return entries.length;
  }

  append(entries: readonly Entry[]): void {
    if (entries.length === 0) return;
    const after = entries[0]!.index - 1;
    if (after < this.committed) {
      throw new RaftInvariantError(
        `append after ${after} would replace committed entries (committed ${this.committed})`,
      );
    }
    this.unstable.truncateAndAppend(entries);
  }

  /**
   * Estimates where two logs diverge: the greatest index up to `index` whose term is at most `term` or unknown. An unknown term
   * is returned as 0.
   */
  findConflictByTerm(index: number, term: number): { index: number; term: number } {
    for (let guess = index; guess > 0; guess--) {
      const ours = this.term(guess);
      if (ours === undefined) return { index: guess, term: 0 };
      if (ours <= term) return { index: guess, term: ours };
    }
    return { index: 0, term: 0 };
  }

  /** Commits up to `index` only if that entry is from this term: Raft, section 5.4.2 and figure 8. */
  maybeCommit(index: number, term: number): boolean {
    if (index <= this.committed || term === 0 || !this.matchTerm(index, term)) return false;
    this.commitTo(index);
    return true;
  }

  /** Raises the commit index to `index`; never lowers it. */
  commitTo(index: number): void {
    if (index <= this.committed) return;
    if (index > this.lastIndex()) {
      throw new RaftInvariantError(
        `commit ${index} is beyond the end of the log, ${this.lastIndex()}: was the log corrupted, truncated or lost?`,
      );
    }
    this.committed = index;
  }

  /** Records that the application has applied entries up to `index`, with a total size of `bytes`. */
  appliedTo(index: number, bytes: number): void {
    if (index > this.committed || index < this.applied) {
      throw new RaftInvariantError(`applied ${index} is out of [${this.applied}, ${this.committed}]`);
    }
    this.applied = index;
    this.applying = Math.max(this.applying, index);
    this.#applyingBytes = Math.max(0, this.#applyingBytes - bytes);
    this.#applyingPaused = this.#applyingBytes >= this.#applyingBytesMax;
  }

  /**
   * Records that entries up to `index` were delivered to the application. Pauses delivery at the size limit, or just below it if
   * the next entry did not fit.
   */
  acceptApplying(index: number, bytes: number, allowUnstable: boolean): void {
    if (index > this.committed) {
      throw new RaftInvariantError(`applying ${index} is beyond the commit index, ${this.committed}`);
    }
    this.applying = index;
    this.#applyingBytes += bytes;
    this.#applyingPaused =
      this.#applyingBytes >= this.#applyingBytesMax || index < this.#appliableIndexMax(allowUnstable);
  }

  #appliableIndexMax(allowUnstable: boolean): number {
    return allowUnstable ? this.committed : Math.min(this.committed, this.unstable.offset - 1);
  }

  /** False while a snapshot must be applied first, or while delivery is paused by the size limit. */
  hasNextCommittedEntries(allowUnstable: boolean): boolean {
    if (this.#applyingPaused || this.unstable.snapshot !== undefined) return false;
    return this.applying < this.#appliableIndexMax(allowUnstable);
  }

  /** Committed entries to deliver to the application. Includes entries not yet persisted only if allowUnstable. */
  nextCommittedEntries(allowUnstable: boolean): Entry[] {
    if (!this.hasNextCommittedEntries(allowUnstable)) return [];
    const low = this.applying + 1;
    const high = this.#appliableIndexMax(allowUnstable) + 1;
    const entries = this.slice(low, high, this.#applyingBytesMax - this.#applyingBytes);
    if (entries === undefined)
      throw new RaftInvariantError(`entries from ${low} were compacted before they were applied`);
    return entries;
  }

  snapshot(): Snapshot {
    return this.unstable.snapshot ?? this.storage.snapshot();
  }

  restore(snapshot: Snapshot): void {
    this.committed = snapshot.metadata.index;
    this.unstable.restore(snapshot);
  }

  /** Entries from index on, at most bytesMax but at least one. Undefined when they were compacted. */
  entries(index: number, bytesMax: number): Entry[] | undefined {
    const lastIndex = this.lastIndex();
    return index > lastIndex ? [] : this.slice(index, lastIndex + 1, bytesMax);
  }

  /** Entries of [low, high), at most bytesMax but at least one. Undefined when they were compacted. */
  slice(low: number, high: number, bytesMax: number): Entry[] | undefined {
    if (low > high || high > this.lastIndex() + 1) {
      throw new RaftInvariantError(`slice [${low}, ${high}) is out of [${this.firstIndex()}, ${this.lastIndex()}]`);
    }
    if (low < this.firstIndex()) return undefined;
    if (low === high) return [];
    const offset = this.unstable.offset;
    if (low >= offset) return limit(this.unstable.slice(low, high), bytesMax);

    const cut = Math.min(high, offset);
    const stable = this.#stableEntries(low, cut, bytesMax);
    if (stable === undefined || high <= offset || stable.length < cut - low) return stable;
    const roomBytes = bytesMax - entriesBytes(stable);
    if (roomBytes <= 0) return stable;
    const rest = limit(this.unstable.slice(offset, high), roomBytes);
    // Omit an unpersisted entry that does not fit: `limit` returns at least one, but only the result's first may exceed the
    // limit.
    if (rest.length === 1 && entriesBytes(rest) > roomBytes) return stable;
    return stable.concat(rest);
  }

  #stableEntries(low: number, high: number, bytesMax: number): Entry[] | undefined {
    try {
      return this.storage.entries(low, high, bytesMax);
    } catch (error) {
      if (isFault(error, 'compacted')) return undefined;
      if (isFault(error, 'unavailable')) {
        throw new RaftInvariantError(`the storage does not have entries [${low}, ${high}), which it said it has`);
      }
      throw error;
    }
  }
}

function limit(entries: Entry[], bytesMax: number): Entry[] {
  const count = countWithin(entries, 0, entries.length, bytesMax);
  if (count < entries.length) entries.length = count;
  return entries;
}

function isFault(error: unknown, fault: StorageError['fault']): boolean {
  return error instanceof StorageError && error.fault === fault;
}

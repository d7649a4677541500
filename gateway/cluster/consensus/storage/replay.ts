import type { Entry, HardState, Snapshot } from '../raft/index.ts';
import type { Recovered } from '../replica/index.ts';
import { damaged, type LogRecord } from './records.ts';

/**
 * Rebuilds a member's state from the newest snapshot and the log records, oldest first. Throws RAFT_STORAGE_DAMAGED on a gap,
 * because peers rely on acknowledged entries.
 */
export class Replay {
  readonly #snapshot: Snapshot | undefined;
  #hardState: HardState = { term: 0, vote: 0, commit: 0 };
  #entries: Entry[] = [];
  /**
   * The snapshot's index, if a crash came between writing a leader's snapshot and the record that resets the log to it. The next
   * record must carry the reset, or entries appended after the snapshot could not be distinguished from obsolete ones.
   */
  pendingReset: number | undefined;

  constructor(snapshot: Snapshot | undefined) {
    this.#snapshot = snapshot;
  }

  add({ hardState, resetTo, entries }: LogRecord): void {
    // Never lower the commit index, even if a concurrently written record has an older one. A member that forgets a committed
    // membership change could campaign with an outdated configuration.
    this.#hardState = { ...hardState, commit: Math.max(this.#hardState.commit, hardState.commit) };
    if (resetTo !== undefined) {
      if (resetTo > this.#base) throw damaged(`the snapshot up to ${resetTo} is missing`);
      this.#entries = [];
    }
    for (const entry of entries) this.#put(entry);
  }

  result(): Recovered {
    const snapshot = this.#snapshot;
    const { term, vote, commit } = this.#hardState;
    if (snapshot === undefined) return { snapshot, hardState: this.#hardState, entries: this.#checked(1) };
    const { index, term: snapshotTerm } = snapshot.metadata;
    const known = this.#entries.find((entry) => entry.index === index);
    // Discard a log that conflicts with the snapshot.
    if (known !== undefined && known.term !== snapshotTerm) {
      this.#entries = [];
      this.pendingReset = index;
    }
    this.#entries = this.#entries.filter((entry) => entry.index > index);
    const hardState =
      term < snapshotTerm
        ? { term: snapshotTerm, vote: 0, commit: index }
        : { term, vote, commit: Math.max(commit, index) };
    return { snapshot, hardState, entries: this.#checked(index + 1) };
  }

  get #base(): number {
    return this.#snapshot?.metadata.index ?? 0;
  }

  /** An entry overwrites the entry at its index and all later ones. */
  #put(entry: Entry): void {
    const first = this.#entries[0];
    if (first !== undefined && entry.index >= first.index) {
      const at = entry.index - first.index;
      if (at <= this.#entries.length) this.#entries.length = at;
      // Drop the obsolete entries: the log continues from a leader's snapshot, and a crash prevented recording that reset.
      else if (entry.index <= this.#base + 1) this.#entries = [];
      else throw damaged(`the entries before ${entry.index} are missing`);
    } else {
      this.#entries = [];
    }
    this.#entries.push(entry);
  }

  #checked(firstIndex: number): Entry[] {
    const first = this.#entries[0];
    if (first !== undefined && first.index !== firstIndex)
      throw damaged(`the entries before ${first.index} are missing`);
    const last = this.#entries.at(-1)?.index ?? firstIndex - 1;
    if (this.#hardState.commit > last)
      throw damaged(`entries up to ${this.#hardState.commit} were committed, but the log ends at ${last}`);
    return this.#entries;
  }
}

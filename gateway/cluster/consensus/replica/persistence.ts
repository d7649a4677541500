import { type Entry, type HardState, type MemoryStorage, type Message, NONE } from '../raft/index.ts';
import type { PersistBatch } from './types.ts';

interface Outstanding {
  message: Message;
  /** The data to write for this message; undefined if there is none, or once it is durable. */
  batch: PersistBatch | undefined;
  hasVote: boolean;
}

/**
 * Orders Raft's pending writes. The core reads its log from memory; an entry is added there, and the messages that depend on it
 * are released, once it is durable.
 */
export class Persistence {
  readonly #storage: MemoryStorage;
  #outstanding: Outstanding[] = [];
  #hardState: HardState;

  constructor(storage: MemoryStorage, hardState: HardState) {
    this.#storage = storage;
    this.#hardState = hardState;
  }

  /** Takes a MsgStorageAppend and returns the batch to write. A new commit index alone is not written, since it can be relearned. */
  take(message: Message): PersistBatch | undefined {
    const { term, vote, commit, entries, snapshot } = message;
    const hasHardState = term !== 0 || vote !== NONE || commit !== 0;
    const isVoteNew = hasHardState && (term !== this.#hardState.term || vote !== this.#hardState.vote);
    if (hasHardState) this.#hardState = { term, vote, commit };
    const isNeeded = isVoteNew || entries.length > 0 || snapshot !== undefined;
    const last = this.#outstanding.at(-1);
    if (!isNeeded && !hasHardState && last !== undefined) {
      // Merge the responses into the pending write without duplicates: the leader keeps retrying, and a disk may be full for
      // days.
      const { responses: waiting = [] } = last.message;
      const news = (message.responses ?? []).filter((response) => !waiting.some((other) => isSame(other, response)));
      if (news.length > 0) last.message.responses = [...waiting, ...news];
      return undefined;
    }
    const batch = isNeeded ? { hardState: this.#hardState, entries, snapshot } : undefined;
    this.#outstanding.push({ message, batch, hasVote: isVoteNew && vote !== NONE });
    return batch;
  }

  /** Whether a vote, for this member or another, is not yet durable. */
  get isWritingVote(): boolean {
    return this.#outstanding.some(({ batch, hasVote }) => hasVote && batch !== undefined);
  }

  /** Marks the oldest batch as durable. */
  persisted(): void {
    if (this.#outstanding[0]?.batch === undefined) throw new Error('No write is in progress.');
    this.#outstanding[0].batch = undefined;
  }

  /** Dequeues the oldest message if its write is complete. */
  next(): Message | undefined {
    const [oldest] = this.#outstanding;
    if (oldest === undefined || oldest.batch !== undefined) return undefined;
    this.#outstanding.shift();
    this.#mirror(oldest.message);
    return oldest.message;
  }

  #mirror({ entries, snapshot, term, vote, commit }: Message): void {
    if (snapshot !== undefined) this.#storage.applySnapshot(snapshot);
    if (entries.length > 0) this.#storage.append(entries as Entry[]);
    if (term !== 0 || vote !== NONE || commit !== 0) this.#storage.setHardState({ term, vote, commit });
  }
}

function isSame(a: Message, b: Message): boolean {
  return (
    a.type === b.type &&
    a.to === b.to &&
    a.term === b.term &&
    a.index === b.index &&
    a.logTerm === b.logTerm &&
    a.reject === b.reject &&
    a.rejectHint === b.rejectHint &&
    a.snapshot === b.snapshot
  );
}

import { type Entry, type HardState, type MemoryStorage, type Message, NONE } from '../raft/index.ts';
import type { PersistBatch } from './types.ts';

interface Outstanding {
  message: Message;
  /** Undefined when nothing of it has to be on disk. */
  batch: PersistBatch | undefined;
  hasVote: boolean;
}

/**
 * What Raft wants on disk, in order. The core reads its log from memory; an entry gets there when it is on disk, and the
 * messages that hang on it are handed on then.
 */
export class Persistence {
  readonly #storage: MemoryStorage;
  #outstanding: Outstanding[] = [];
  #hardState: HardState;

  constructor(storage: MemoryStorage, hardState: HardState) {
    this.#storage = storage;
    this.#hardState = hardState;
  }

  /** Takes a MsgStorageAppend; returns what has to be written. A new commit index alone need not be: it is learnt again. */
  take(message: Message): PersistBatch | undefined {
    const { term, vote, commit, entries, snapshot } = message;
    const hasHardState = term !== 0 || vote !== NONE || commit !== 0;
    const isVoteNew = hasHardState && (term !== this.#hardState.term || vote !== this.#hardState.vote);
    if (hasHardState) this.#hardState = { term, vote, commit };
    const isNeeded = isVoteNew || entries.length > 0 || snapshot !== undefined;
    const last = this.#outstanding.at(-1);
    if (!isNeeded && !hasHardState && last !== undefined) {
      // The leader goes on asking, and a disk may be full for days: the same answer once is enough.
      const { responses: waiting = [] } = last.message;
      const news = (message.responses ?? []).filter((response) => !waiting.some((other) => isSame(other, response)));
      if (news.length > 0) last.message.responses = [...waiting, ...news];
      return undefined;
    }
    const batch = isNeeded ? { hardState: this.#hardState, entries, snapshot } : undefined;
    this.#outstanding.push({ message, batch, hasVote: isVoteNew && vote !== NONE });
    return batch;
  }

  /** A vote, its own or for another member, is not on disk yet. */
  get isWritingVote(): boolean {
    return this.#outstanding.some(({ batch, hasVote }) => hasVote && batch !== undefined);
  }

  /** The oldest batch is on disk. */
  persisted(): void {
    if (this.#outstanding[0]?.batch === undefined) throw new Error('No write is in progress.');
    this.#outstanding[0].batch = undefined;
  }

  /** The next message, in order, that nothing on disk is missing for any more; undefined when there is none. */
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

import type { Entry, HardState, Message, ReadState, Snapshot, SoftState } from './types.ts';

/**
 * Work for the caller. Without asyncStorageWrites, do it in this order and then call advance():
 *
 *   1. Write the snapshot, the entries and the hard state, and fsync if mustSync or if there is a snapshot.
 *   2. Send the messages. Not earlier: some of them acknowledge step 1.
 *   3. Apply the snapshot and then the committed entries; pass membership changes to applyConfChange.
 *
 * With asyncStorageWrites, deliver every message immediately and do not call advance(). The local append thread does step 1 and
 * the local apply thread step 3. Each processes its messages in order, and delivers a message's responses when it is done.
 */
export interface Ready {
  /** The leader and this member's role, if they changed. Need not be persisted. */
  softState?: SoftState;
  /** The term, vote and commit index, if they changed. */
  hardState?: HardState;
  /** Reads that may be answered once the application has applied their index. */
  readStates: ReadState[];
  /** Entries to persist, overwriting the stored log from the first entry's index on. */
  entries: Entry[];
  /** A snapshot to persist and apply, replacing all state. */
  snapshot?: Snapshot;
  committedEntries: Entry[];
  messages: Message[];
  /**
   * False if the entries and hard state need no fsync, since a lost commit index can be relearned. A snapshot must always be
   * durable before the messages are sent, because they acknowledge it.
   */
  mustSync: boolean;
}

export function isEmptyHardState({ term, vote, commit }: HardState): boolean {
  return term === 0 && vote === 0 && commit === 0;
}

export function sameHardState(a: HardState, b: HardState): boolean {
  return a.term === b.term && a.vote === b.vote && a.commit === b.commit;
}

export function sameSoftState(a: SoftState, b: SoftState): boolean {
  return a.lead === b.lead && a.role === b.role;
}

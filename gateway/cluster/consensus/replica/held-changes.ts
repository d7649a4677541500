import { decodeConfChange, encodeConfChange, type Message, NONE, type RawNode } from '../raft/index.ts';
import { decodeContext, encodeContext, voidContext } from './member-registry.ts';

/** Maximum number of queued membership changes; further ones are dropped. */
const HELD_MAX = 16;

/**
 * Queues membership changes forwarded to this leader during another change or a leadership transfer. Raft would drop them
 * silently, and the requester proposes only once. A change that had to wait for another change was planned for different members,
 * so it is committed as a no-op, which notifies the requester.
 */
export class HeldChanges {
  readonly #held: { message: Message; isLate: boolean }[] = [];

  /** Queues the message if it has to wait, and returns whether it did. */
  holds(message: Message, raft: RawNode): boolean {
    if (message.type !== 'MsgProp' || message.entries.every(({ type }) => type === 'EntryNormal')) return false;
    if (!isBusy(raft) || this.#held.length >= HELD_MAX) return false;
    this.#held.push({ message, isLate: false });
    return true;
  }

  /** The next queued change, if it can now be proposed or forwarded to another leader. */
  next(raft: RawNode): Message | undefined {
    if (this.#held.length === 0) return undefined;
    if (raft.isChangingMembers) for (const held of this.#held) held.isLate = true;
    if (isBusy(raft) || raft.basicStatus().softState.lead === NONE) return undefined;
    const next = this.#held.shift();
    return next?.isLate ? voided(next.message) : next?.message;
  }
}

function isBusy(raft: RawNode): boolean {
  return raft.isHandingOver || raft.isChangingMembers;
}

function voided(message: Message): Message {
  const entries = message.entries.map((entry) => {
    const change = decodeConfChange(entry);
    const context = decodeContext(change.context);
    if (context === undefined) return entry;
    return { ...entry, ...encodeConfChange({ ...change, context: encodeContext(voidContext(context)) }) };
  });
  return { ...message, entries };
}

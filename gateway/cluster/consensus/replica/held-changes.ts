import { decodeConfChange, encodeConfChange, type Message, NONE, type RawNode } from '../raft/index.ts';
import { decodeContext, encodeContext, voidContext } from './member-book.ts';

/** Beyond so many they are as good as lost. */
const HELD_MAX = 16;

/**
 * Changes of the members that others have handed to this leader while another one was under way, or the lead was being handed over. Raft would drop
 * them, and nobody would be told: whoever asked proposes such a change once. So they wait here. What was asked for before another change took
 * effect is not made any more, since it was thought of for other members; it is agreed on as void, which tells whoever asked.
 */
export class HeldChanges {
  readonly #held: { message: Message; isLate: boolean }[] = [];

  /** Whether that message waits here from now on. */
  holds(message: Message, raft: RawNode): boolean {
    if (message.type !== 'MsgProp' || message.entries.every(({ type }) => type === 'EntryNormal')) return false;
    if (!isBusy(raft) || this.#held.length >= HELD_MAX) return false;
    this.#held.push({ message, isLate: false });
    return true;
  }

  /** The next one, if it can be proposed now, or be handed on to another leader. */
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

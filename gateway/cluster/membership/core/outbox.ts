import { type Claim, precedence, type Update } from './claim.ts';
import { claimBytes, updateBytes } from './codec.ts';
import type { StateChange, SwimEffect, SwimNote } from './events.ts';
import { GossipQueue } from './gossip-queue.ts';
import type { Path, SwimMessage } from './messages.ts';
import { retransmitLimit, type SwimOptions } from './options.ts';
import type { MemberTable } from './table.ts';

/** Maximum number of suspicions piggybacked on a ping, and of newer member states piggybacked on an ack. */
const DOUBTS_MAX = 8;

/** A message without its common fields. */
export type Body =
  Exclude<SwimMessage, { type: 'sync' }> extends infer Message
    ? Message extends SwimMessage
      ? Omit<Message, 'incarnation' | 'updates'>
      : never
    : never;

/** Builds outgoing messages with piggybacked gossip, and collects a step's effects. */
export class Outbox {
  readonly queue: GossipQueue;
  sent = 0;
  incarnation = 0;
  readonly #options: SwimOptions;
  readonly #table: MemberTable;
  #effects: SwimEffect[] = [];

  constructor(options: SwimOptions, table: MemberTable) {
    this.#options = options;
    this.#table = table;
    this.queue = new GossipQueue(options.queueUpdatesMax);
  }

  takeEffects(): SwimEffect[] {
    const effects = this.#effects;
    this.#effects = [];
    return effects;
  }

  note(note: SwimNote): void {
    this.#effects.push({ type: 'note', note });
  }

  changed(change: StateChange): void {
    this.#effects.push({ type: 'changed', change });
  }

  /** Sends a message with piggybacked updates: `news` first, then as many queued gossip updates as fit. */
  send(to: string, path: Path, body: Body, news: readonly Update[] = []): void {
    const { updatesBytesMax, retransmitFactor } = this.#options;
    const updates: Update[] = [];
    let bytesLeft = updatesBytesMax;
    for (const update of [...this.#buddyNews(to), ...news]) {
      const bytes = updateBytes(update);
      if (bytes > bytesLeft) break;
      bytesLeft -= bytes;
      updates.push(update);
    }
    const limit = retransmitLimit(this.#table.names.length + 1, retransmitFactor);
    updates.push(...this.queue.take(bytesLeft, limit));
    this.#sendMessage(to, path, { ...body, incarnation: this.incarnation, updates });
  }

  /** Sends the full member table, split over messages as needed. Only the first message requests a reply. */
  sendAll(to: string, path: Path, isAsking: boolean): void {
    const { name, updatesBytesMax } = this.#options;
    const own: Claim = { name, incarnation: this.incarnation, state: 'alive' };
    const others = [...this.#table.all()].map(({ name, incarnation, state }) => ({ name, incarnation, state }));
    const all: Claim[] = [own, ...others];
    for (let isFirst = true; all.length > 0; isFirst = false) {
      const members: Claim[] = [];
      let bytesLeft = updatesBytesMax;
      for (let next = all[0]; next !== undefined && claimBytes(next) <= bytesLeft; next = all[0]) {
        bytesLeft -= claimBytes(next);
        members.push(next);
        all.shift();
      }
      const body = { type: 'sync', isAsking: isAsking && isFirst, members } as const;
      this.#sendMessage(to, path, { ...body, incarnation: this.incarnation, updates: [] });
    }
  }

  passOn(claim: Claim, by: string): void {
    const update = updateOf(claim, by);
    this.queue.put(update, updateBytes(update));
  }

  /**
   * The open suspicions that expire first, for attaching to every ping. Gossip may have delivered a suspicion but not its
   * refutation, and a peer with newer state corrects it in the ack.
   */
  doubts(): Update[] {
    const doubtful = [...this.#table.all()].flatMap(({ name, incarnation, suspicion }) =>
      suspicion === undefined ? [] : [{ name, incarnation, suspicion }],
    );
    return doubtful
      .toSorted((one, other) => one.suspicion.deadlineMs - other.suspicion.deadlineMs)
      .slice(0, DOUBTS_MAX)
      .map(({ name, incarnation, suspicion }) => ({ name, incarnation, state: 'suspect', by: suspicion.accuser }));
  }

  /** The member states in our table that are newer than these updates, to send back as corrections. */
  corrections(updates: readonly Update[]): Update[] {
    const better: Update[] = [];
    for (const update of updates) {
      const view = this.#table.get(update.name);
      if (view === undefined || precedence(view, update) <= 0 || better.length === DOUBTS_MAX) continue;
      better.push(updateOf(view, view.suspicion?.accuser ?? this.#options.name));
    }
    return better;
  }

  /** Our view of the receiver's state, if it may need to refute it (Lifeguard's "buddy system"). */
  #buddyNews(to: string): Update[] {
    const view = this.#table.get(to);
    if (view === undefined || (view.state === 'alive' && view.incarnation === 0)) return [];
    return [updateOf(view, this.#options.name)];
  }

  #sendMessage(to: string, path: Path, message: SwimMessage): void {
    this.sent += 1;
    this.#effects.push({ type: 'send', to, path, message });
  }
}

/** Builds a gossip update that originates from `by`, except that `alive` and `left` always originate from the member itself. */
export function updateOf({ name, incarnation, state }: Claim, by: string): Update {
  return { name, incarnation, state, by: state === 'alive' || state === 'left' ? name : by };
}

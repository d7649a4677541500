import { z } from 'zod';
import { LatticeError } from '../../core/base/errors/index.ts';
import { serial } from '../../core/base/structures/index.ts';
import { type FederatedMessage, messagesAt } from '../federation/index.ts';
import { BATCH_MESSAGES_MAX, type BrokerState, formerPeer } from '../persistence/state/index.ts';
import type { Copy } from '../replication/index.ts';
import { FilterTree, fromOfflineFilter } from '../topic-filters/index.ts';
import { type FailoverParts, livePeers } from './parts.ts';
import type { Requests } from './requests.ts';

const journalSchema = z.object({ origin: z.string(), incarnation: z.string() });
const readSchema = journalSchema.extend({ from: z.number(), lost: z.string().optional() });
const chooseSchema = z.object({ filter: z.string(), sequences: z.array(z.number()), broker: z.string() });
type Read = z.infer<typeof readSchema>;
/** The records that have local messages, in base64. */
type Page = { records: [position: number, bytes: string][]; next: number; end: number };

const PAGE_BYTES = 256 * 1_024;
/** Beyond this many new filters, subscribers may get a few seconds of earlier messages. */
const FILTERS_MAX = 65_536;

export const nameOf = ({ origin, incarnation }: Pick<Copy, 'origin' | 'incarnation'>): string =>
  `${origin}/${incarnation}`;

/** The groups in `state` that match a message, but that its origin did not know when it was published. See `LateShares`. */
function unknownGroups({ topic, shares, isForShareOnly }: FederatedMessage, state: BrokerState): string[] {
  const groups = isForShareOnly ? [] : state.shares.match(topic);
  return groups.map(({ filter }) => filter).filter((filter) => !shares?.some((share) => share.filter === filter));
}

/** Recovers the messages that were in flight between a lost broker and the remaining brokers, in both directions. */
export class Undelivered {
  readonly #parts: FailoverParts;
  readonly #read: (to: string, request: Read) => Promise<Page>;
  readonly #choose: (to: string, request: z.infer<typeof chooseSchema>) => Promise<string[]>;
  readonly #drain: (to: string, lost: z.infer<typeof journalSchema> & { isEnded: boolean }) => Promise<void>;
  /** The journal position up to which each broker had received messages when its link went down, keyed by `nameOf`. */
  readonly #streamedUntil = new Map<string, number>();
  /** For each origin, the filters added since its stream last advanced, and the first position that each is entitled to. */
  readonly #added = new Map<string, { accepted: number; from: Map<string, number> }>();
  /** The local share groups, each with the filter that advertises it. That changes whenever the group goes online or offline. */
  readonly #groups = new Map<string, string>();
  readonly #work = serial();

  constructor(parts: FailoverParts, requests: Requests) {
    const { federation, port } = parts;
    this.#parts = parts;
    this.#read = requests.define('read', readSchema, (request) => this.#page(request));
    this.#drain = requests.define('drain', journalSchema.extend({ isEnded: z.boolean() }), (lost, holder) =>
      this.exclusively(() => this.#finishStream(holder, lost, lost.isEnded)),
    );
    this.#choose = requests.define('choose', chooseSchema, async ({ filter, sequences, broker }) =>
      sequences.map((sequence) => federation.chooseLateShare?.(filter, sequence, broker) ?? broker),
    );
    for (const filter of port.localFilters()) this.#track(filter, true);
    port.onLocalFilter(
      (filter, isWanted) => this.#track(filter, isWanted) && this.#noteFilter(fromOfflineFilter(filter)),
    );
    federation.onReachableChanged((_, left) => {
      for (const id of left) this.#streamedUntil.set(`${id}/${federation.incarnationOf?.(id)}`, this.#cursorOf(id));
    });
  }

  /** Runs `work` while no recovered message is being routed here. */
  exclusively(work: () => Promise<unknown>): Promise<void> {
    return this.#work(work).then(() => {});
  }

  /** Delivers the lost broker's unsent messages here and to the peers that it returns. Rejects if one still gets its heartbeats. */
  async fromLost({ origin, incarnation, state }: Copy): Promise<string[]> {
    const isEnded = state === 'ended';
    const survivors = livePeers(this.#parts).filter((id) => isEnded || id !== origin);
    for (const id of [...survivors, this.#parts.port.brokerId]) await this.#drain(id, { origin, incarnation, isEnded });
    return survivors;
  }

  /**
   * The messages that the survivors have published since the lost broker last accepted any, each with its source. `adopted` holds the sessions
   * that they are for.
   */
  async *toLost(
    copy: Copy,
    { accepted }: BrokerState,
    adopted: BrokerState,
  ): AsyncGenerator<[FederatedMessage[], Read]> {
    const { port, federation } = this.#parts;
    for (const origin of [port.brokerId, ...livePeers(this.#parts)]) {
      const incarnation = federation.incarnationOf?.(origin) ?? port.incarnation;
      // The lost broker may be back by now. Its sessions have already had the messages of its own journal.
      if (origin === copy.origin && (copy.state !== 'ended' || incarnation === copy.incarnation)) continue;
      const known = accepted.get(origin);
      const from = known?.incarnation === incarnation ? known.position + 1 : 0;
      const source = { origin, incarnation, from, lost: nameOf(copy) };
      for await (const [messages] of this.#messages(origin, source)) {
        await this.#assignShares(messages, origin, copy.origin, adopted);
        yield [messages, source];
      }
    }
  }

  /** Offers the `lost` broker for the groups that `origin` did not know. The origin chooses, so that its stream agrees with the choice. */
  async #assignShares(messages: FederatedMessage[], origin: string, lost: string, adopted: BrokerState): Promise<void> {
    const byGroup = new Map<string, FederatedMessage[]>();
    for (const message of messages)
      for (const filter of unknownGroups(message, adopted)) byGroup.getOrInsert(filter, []).push(message);
    for (const [filter, unassigned] of byGroup) {
      const sequences = unassigned.map(({ sequence = 0 }) => sequence);
      // Without an answer, risk a duplicate rather than a loss.
      const brokers = await this.#choose(origin, { filter, sequences, broker: lost }).catch(() => []);
      for (const [index, message] of unassigned.entries())
        message.shares = [...(message.shares ?? []), { filter, broker: brokers[index] ?? lost }];
    }
  }

  async #finishStream(holder: string, lost: Omit<Read, 'from'>, isEnded: boolean): Promise<void> {
    const { port, federation, peers, store } = this.#parts;
    const { origin, incarnation } = lost;
    if (!isEnded && !peers.isLost(origin)) throw new LatticeError('UNREACHABLE', `${origin} is still heard.`);
    // The broker may only be slow. Reset its link, so that it stops filtering its stream by outdated subscriptions.
    if (!isEnded) federation.reconnect?.(origin, 'No heartbeat.');
    // If the broker has restarted with a new journal, its id now tracks the new stream, so track the old one under another key.
    const peer = isEnded ? formerPeer(origin) : origin;
    // The stream's last batches may still be waiting for their second copy.
    await new Promise<void>((resolve) => store.after(resolve));
    const from = Math.max(port.acceptedUntil(origin, incarnation), port.acceptedUntil(peer, incarnation));
    // The records after `from` include messages that were not sent here because nobody here subscribed. A client that has since moved here
    // got those at its old broker. To avoid duplicates, apply each new filter only from its position in `#added`.
    const added = this.#added.get(origin);
    const filters = new FilterTree<number>();
    const startOf = (filter: string): number =>
      ((added?.accepted === from ? added.from.get(filter) : undefined) ?? 0) * BATCH_MESSAGES_MAX;
    for (const filter of port.localFilters()) filters.set(filter, startOf(filter));
    const isDue = ({ topic, retain, shares, sequence = 0 }: FederatedMessage): boolean => {
      // From this broker's own former journal, recover only retained messages. The rest were routed before the wipe or restore, and a
      // replay could repeat an old command.
      if (origin === port.brokerId) return retain;
      const starts: number[] = [];
      filters.match(topic, (start) => starts.push(start));
      return retain || shares !== undefined || starts.length === 0 || Math.min(...starts) <= sequence;
    };
    for await (const [all, until] of this.#messages(holder, { origin, incarnation, from })) {
      const messages = all.flatMap((message): FederatedMessage[] => {
        const { sequence = 0, shares = [] } = message;
        const late = (origin === port.brokerId ? [] : unknownGroups(message, store.state))
          .filter((filter) => startOf(filter) <= sequence)
          .map((filter) => ({ filter, broker: port.brokerId }));
        if (!isDue(message)) return late.length === 0 ? [] : [{ ...message, shares: late, isForShareOnly: true }];
        if (shares.length + late.length === 0) return [message];
        return [{ ...message, shares: [...shares.filter(({ broker }) => broker === port.brokerId), ...late] }];
      });
      // Stop if the lost broker is back online, because it sends the remaining messages itself.
      if (!isEnded && !peers.isLost(origin)) throw new LatticeError('UNREACHABLE', `${origin} is back.`);
      await port.accept(messages, { origin: peer, incarnation, until });
    }
  }

  /** The journal position up to which an unreachable broker has received messages; 0 for a reachable one. */
  #cursorOf(id: string): number {
    const { federation, port } = this.#parts;
    const stream = federation.streams().find(({ to, isReachable }) => to === id && !isReachable);
    return stream === undefined ? 0 : port.journal.nextPosition - stream.backlogMessages;
  }

  /** Whether a change of the local filters adds a subscription. A group that only goes online or offline is not new. */
  #track(filter: string, isWanted: boolean): boolean {
    const group = fromOfflineFilter(filter);
    if (!group.startsWith('$share/')) return isWanted;
    const before = this.#groups.get(group);
    if (isWanted) this.#groups.set(group, filter);
    else if (before === filter) this.#groups.delete(group);
    return isWanted && before === undefined;
  }

  #noteFilter(filter: string): void {
    const { copies, port, peers } = this.#parts;
    for (const { origin, incarnation, end } of copies.list().filter(({ state }) => state !== 'ended')) {
      const accepted = port.acceptedUntil(origin, incarnation);
      const known = this.#added.get(origin);
      const added = known?.accepted === accepted ? known : { accepted, from: new Map<string, number>() };
      if (added.from.size < FILTERS_MAX) added.from.set(filter, peers.isQuiet(origin) ? Number.POSITIVE_INFINITY : end);
      this.#added.set(origin, added);
    }
  }

  /** Yields batches that fit a journal record, each with the position after it. */
  async *#messages(holder: string, request: Read): AsyncGenerator<[FederatedMessage[], until: number]> {
    for (let from = request.from, end = Number.POSITIVE_INFINITY; from < end;) {
      const page = await this.#read(holder, { ...request, from });
      let batch: FederatedMessage[] = [];
      for (const [position, bytes] of page.records) {
        const isOwn = request.incarnation === this.#parts.port.incarnation;
        const messages = messagesAt(this.#parts.port, position, Buffer.from(bytes, 'base64'), isOwn);
        for (const { stamp } of messages) if (stamp !== undefined) stamp.broker = request.origin;
        if (batch.length + messages.length > BATCH_MESSAGES_MAX) {
          yield [batch, position];
          batch = [];
        }
        batch.push(...messages);
      }
      if (page.next > from) yield [batch, page.next];
      [from, end] = [page.next, Math.min(end, page.end)];
    }
  }

  /** Reads this broker's journal, or one of its copies. */
  async #page(request: Read): Promise<Page> {
    const { port, store, copies } = this.#parts;
    const copy = copies.list().find((each) => nameOf(each) === nameOf(request));
    if (copy === undefined && request.incarnation !== port.incarnation)
      throw new LatticeError('UNREACHABLE', `There is no copy of ${request.origin}.`);
    const [log, end] = copy ? [(await copy.open()).log, copy.end] : [store.log, store.state.position + 1];
    const { lost = '' } = request;
    const streamed = this.#streamedUntil.get(lost) ?? this.#cursorOf(lost.split('/')[0] as string);
    const from = Math.max(request.from, log.firstPosition, streamed, copy ? 0 : (port.rolledBackUntil ?? 0));
    const read = from < end ? (await log.read(from, PAGE_BYTES)).filter(({ position }) => position < end) : [];
    const records = read
      .filter(({ payload }) => port.messagesOf(payload).length > 0)
      .map(({ position, payload }): [number, string] => [position, Buffer.from(payload).toString('base64')]);
    return { records, next: (read.at(-1)?.position ?? end - 1) + 1, end };
  }
}

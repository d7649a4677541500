import { LatticeError } from '../../core/base/errors/index.ts';
import type { Clock } from '../../core/base/time/index.ts';
import type { DurableLog } from '../../core/base/wal/index.ts';
import type {
  BatchSource,
  FederatedMessage,
  FederationPort,
  PreviewMessage,
  RetainedEntry,
} from '../federation/port.ts';
import type { LinkPacer, MessageRouter } from '../mqtt/server/index.ts';
import type { ShareRouter } from '../mqtt/shared-subscriptions/index.ts';
import type { BrokerStore, Committed } from '../persistence/journal/index.ts';
import {
  BATCH_MESSAGES_MAX,
  type BatchMessage,
  type BatchRecord,
  type LinkOrigin,
  messageBytesMax,
  messagesOf,
  type Session,
  type ShareTarget,
  type VolatileMessage,
  volatileMessage,
} from '../persistence/state/index.ts';
import type { WithReceiveTime } from '../properties/index.ts';
import { EarlyInflow } from './early-inflow.ts';

const RECORD_BYTES_MAX = 4 * 1_024 * 1_024;

type LinkRecord = BatchRecord & { link: LinkOrigin };

export interface BrokerFederationPortOptions {
  brokerId: string;
  incarnation: string;
  renewIncarnation: () => Promise<string>;
  store: BrokerStore;
  messageRouter: MessageRouter;
  clock: Clock;
  withReceiveTime: WithReceiveTime;
  /** Delays batches for lagging subscribers. Default: no pacing. */
  pacer?: LinkPacer;
  /** Picks local members for incoming shared messages. */
  shares: ShareRouter<Session>;
  noteGap: (to: string, cause: string, count: number) => void;
}

/** An origin's accepted position, including writes not yet synced. */
interface Intake {
  /** The last batch that is written in parts, or waits for one. */
  writing?: Promise<void> | undefined;
  incarnation: string;
  position: number;
  /** Incremented on failure, so that a late failure does not reset a newer attempt. */
  attempt: number;
  early: EarlyInflow;
}

export class BrokerFederationPort implements FederationPort {
  readonly brokerId: string;
  readonly noteGap: (to: string, cause: string, count: number) => void;
  gate: FederationPort['gate'];
  former: FederationPort['former'];
  commandsUntil = 0;
  rolledBackUntil = 0;
  /** The journal's end when a broker last became reachable. */
  relinkedAt = 0;
  unlinkedFrom: number;
  onPositionQuery: FederationPort['onPositionQuery'];
  readonly #renewIncarnation: () => Promise<string>;
  #incarnation: string;
  readonly #store: BrokerStore;
  readonly #messageRouter: MessageRouter;
  readonly #clock: Clock;
  readonly #withReceiveTime: WithReceiveTime;
  readonly #pacer: LinkPacer | undefined;
  readonly #shares: ShareRouter<Session>;
  readonly #filterCallbacks = new Set<(filter: string, isWanted: boolean) => void>();
  readonly #volatileCallbacks = new Set<(message: FederatedMessage) => void>();
  readonly #journalledVolatileCallbacks = new Set<(topic: string, position: number) => void>();
  readonly #intakes = new Map<string, Intake>();
  #unwantedFrom: number;

  constructor(options: BrokerFederationPortOptions) {
    const { brokerId, incarnation, renewIncarnation, store, messageRouter, shares } = options;
    this.brokerId = brokerId;
    this.noteGap = options.noteGap;
    this.#incarnation = incarnation;
    this.#renewIncarnation = renewIncarnation;
    this.#store = store;
    this.#messageRouter = messageRouter;
    this.#clock = options.clock;
    this.#withReceiveTime = options.withReceiveTime;
    this.#pacer = options.pacer;
    this.#shares = shares;
    this.unlinkedFrom = store.log.nextPosition;
    // Assume that other brokers may want any record from before this start.
    this.#unwantedFrom = store.log.nextPosition;
    // Persistent and clean sessions have separate indexes. Report a filter only when neither had it before, or neither has it
    // now.
    const [kept, clean] = [store.state.index, messageRouter.clean];
    kept.onFilterChanged = (filter, isWanted) => this.#emitFilter(filter, isWanted, clean.has(filter));
    clean.onFilterChanged = (filter, isWanted) => this.#emitFilter(filter, isWanted, kept.has(filter));
    messageRouter.advertised.onChanged = (filter, isAdvertised) => this.#emitFilter(filter, isAdvertised, false);
  }

  get incarnation(): string {
    return this.#incarnation;
  }

  async renewIncarnation(): Promise<void> {
    this.#incarnation = await this.#renewIncarnation();
  }

  get journal(): DurableLog {
    return this.#store.log;
  }

  localFilters(): string[] {
    const { clean, advertised } = this.#messageRouter;
    const filters = new Set([...this.#store.state.index.filters(), ...clean.filters(), ...advertised.filters()]);
    return [...filters].filter((filter) => !filter.startsWith('$SYS/'));
  }

  onLocalFilter(callback: (filter: string, isWanted: boolean) => void): () => void {
    this.#filterCallbacks.add(callback);
    return () => this.#filterCallbacks.delete(callback);
  }

  messagesOf(record: Uint8Array, position?: number): FederatedMessage[] {
    const isBacklog = position === undefined || position < this.relinkedAt;
    return messagesOf(record).map(({ stampMs, receivedMs, ...message }) => {
      // Attach the receive time to a message that was delayed here. The peer then knows whether it has been overtaken, and a bridge there
      // can pass that time on to another site.
      const mayBeOvertaken = message.qos > 0 && !message.retain && !message.topic.startsWith('$');
      const queued = { properties: message.properties, receivedMs, position, hasWaited: isBacklog && mayBeOvertaken };
      const properties = mayBeOvertaken || message.isFed ? this.#withReceiveTime(queued, 'link') : undefined;
      if (properties !== undefined) message.properties = properties;
      return stampMs === undefined ? message : { ...message, stamp: { ms: stampMs, broker: this.brokerId } };
    });
  }

  onVolatile(callback: (message: FederatedMessage) => void): () => void {
    this.#volatileCallbacks.add(callback);
    return () => this.#volatileCallbacks.delete(callback);
  }

  onJournalledVolatile(callback: (topic: string, position: number) => void): () => void {
    this.#journalledVolatileCallbacks.add(callback);
    return () => this.#journalledVolatileCallbacks.delete(callback);
  }

  emitJournalledVolatile(topic: string, position: number): void {
    for (const callback of this.#journalledVolatileCallbacks) callback(topic, position);
  }

  /** Marks a record that another broker may want. */
  noteWanted(position: number): void {
    this.#unwantedFrom = position + 1;
  }

  /**
   * Notes a message that is neither retained nor fed to the gateways, and so may be a command to a device. A link that skips records below
   * `commandsUntil` saves its cursor promptly, so that it does not forward a stale command after a crash.
   */
  noteUnfed(topic: string, position: number): void {
    if (!topic.startsWith('$')) this.commandsUntil = position + 1;
  }

  unwanted(): { from: number; until: number } {
    return { from: this.#unwantedFrom, until: this.#store.state.position + 1 };
  }

  emitVolatile({ topic, payload, properties }: VolatileMessage, shares?: readonly ShareTarget[]): void {
    if (topic.startsWith('$')) return;
    const message: FederatedMessage = { topic, payload, qos: 0, retain: false };
    if (properties !== undefined) message.properties = properties;
    if (shares !== undefined) message.shares = shares;
    for (const callback of this.#volatileCallbacks) callback(message);
  }

  async accept(messages: readonly FederatedMessage[], { origin, incarnation, until }: BatchSource): Promise<void> {
    const intake = this.#intakeOf(origin, incarnation);
    const link: LinkOrigin = { peer: origin, incarnation, position: until - 1, previous: intake.position };
    // The stream and a stand-in's copy of the origin's journal can bring the same records.
    const taken = (intake.position + 1) * BATCH_MESSAGES_MAX;
    intake.position = Math.max(intake.position, until - 1);
    const batch = messages
      .filter(({ sequence = taken }) => sequence >= taken)
      .map((message) => this.#batchMessageOf(message));
    const stampMs = Math.floor(this.#clock.wallMs());
    const commit = (): Promise<void> => this.#commitInParts({ kind: 'batch', stampMs, messages: batch, link }, intake);
    await (this.#pacer?.admit(origin, batch, commit) ?? commit());
  }

  acceptPreview(
    messages: readonly PreviewMessage[],
    { peer, incarnation, previous }: Omit<LinkOrigin, 'position'>,
  ): void {
    const known = this.#intakes.get(peer);
    if (known?.incarnation === incarnation && known.position === previous) known.early.preview(messages, previous);
  }

  acceptVolatile(messages: readonly FederatedMessage[], origin: string): void {
    for (const { topic, payload, properties, shares = [], isForShareOnly } of messages) {
      const message = volatileMessage(topic, Buffer.from(payload), { properties, marks: { origin } });
      if (isForShareOnly !== true) this.#messageRouter.routeVolatile(message);
      for (const share of shares) this.#messageRouter.shareVolatile(message, this.#memberFor(share));
    }
  }

  acceptedUntil(origin: string, incarnation: string): number {
    const accepted = this.#store.state.accepted.get(origin);
    return accepted?.incarnation === incarnation ? accepted.position + 1 : 0;
  }

  retained(): Iterable<RetainedEntry> {
    return this.#store.state.retained.entries();
  }

  onRetained(callback: (removed: RetainedEntry | undefined, added: RetainedEntry | undefined) => void): () => void {
    return this.#store.state.retained.onChange(callback);
  }

  async mergeRetained(entries: readonly RetainedEntry[]): Promise<number> {
    const { retained } = this.#store.state;
    const { hlc } = this.#store;
    const winners = entries.filter((entry) => {
      if (entry.topic.startsWith('$') || !retained.wins(entry) || !retained.hasRoomFor(entry)) return false;
      if (retained.isForgotten(entry)) return false;
      return hlc.receive(entry.stampMs, entry.stampBroker);
    });
    const merges = winners.map(({ topic, payload, qos, stampMs, stampBroker, properties }) =>
      this.#store.commit({
        kind: 'retained',
        topic,
        payload: Buffer.from(payload),
        qos,
        stampMs,
        stampBroker,
        properties,
      }),
    );
    const committed = await Promise.all(merges);
    return committed.filter(({ applied }) => applied.taken).length;
  }

  stampMs(): number {
    return this.#store.hlc.now();
  }

  observeStampMs(stampMs: number, peer: string): void {
    this.#store.hlc.receive(stampMs, peer);
  }

  #batchMessageOf({ topic, payload, qos, retain, stamp, ...rest }: FederatedMessage): BatchMessage {
    const bytes = Buffer.from(payload.buffer, payload.byteOffset, payload.length);
    const message: BatchMessage = { topic, payload: bytes, qos, retain };
    if (stamp !== undefined) {
      // If the timestamp is too far ahead, deliver the message without retaining it: the origin broker has already acknowledged
      // it.
      message.retain = this.#store.hlc.receive(stamp.ms, stamp.broker);
      if (message.retain) Object.assign(message, { stampMs: stamp.ms, stampBroker: stamp.broker });
    }
    const { shares, isForShareOnly, sequence, properties } = rest;
    if (properties !== undefined) message.properties = properties;
    if (shares !== undefined) message.shares = shares.map((share) => this.#memberFor(share));
    if (isForShareOnly === true) message.isForShareOnly = true;
    if (rest.isFed) message.isFed = true;
    if (sequence !== undefined) message.sequence = sequence;
    return message;
  }

  /** Picks the local member of a shared subscription; the sending broker only chose this broker. */
  #memberFor(share: ShareTarget): ShareTarget {
    return this.#shares.localTarget(share.filter) ?? share;
  }

  #emitFilter(filter: string, isWanted: boolean, isElsewhere: boolean): void {
    if (isElsewhere || filter.startsWith('$SYS/')) return;
    for (const callback of this.#filterCallbacks) callback(filter, isWanted);
  }

  /**
   * The members of share groups can make a batch too large for one journal record. Its parts are then written one after another, and only the
   * last advances the link's position. The origin's later batches wait for them.
   */
  async #commitInParts(record: LinkRecord, intake: Intake): Promise<void> {
    const { link } = record;
    const parts = partsOf(record.messages);
    if (parts.length === 1 && intake.writing === undefined) return await this.#commit(record, intake, link.peer);
    const commit = (messages: BatchMessage[], position: number): Promise<void> =>
      this.#commit({ ...record, messages, link: { ...link, position } }, intake, link.peer);
    const { promise: writing, resolve } = Promise.withResolvers<void>();
    const earlier = intake.writing;
    intake.writing = writing;
    try {
      await earlier;
      for (const messages of parts.slice(0, -1)) await commit(messages, link.previous);
      // Not awaited here: later batches may share the sync of the last part.
      return commit(parts.at(-1) ?? [], link.position);
    } finally {
      if (intake.writing === writing) intake.writing = undefined;
      resolve();
    }
  }

  async #commit(record: LinkRecord, intake: Intake, origin: string): Promise<void> {
    const { attempt } = intake;
    let committed: Committed | undefined;
    let failure: unknown;
    const { beforeRouting, mayWait } = intake.early.batch(record.messages, record.link);
    try {
      // If this fails, nothing is lost: the batch stays in the origin broker's journal.
      committed = await this.#store.commit(record, beforeRouting, mayWait);
    } catch (error) {
      failure = error;
    }
    if (committed?.applied.taken) return;
    if (intake.attempt === attempt) {
      intake.attempt += 1;
      intake.position = this.acceptedUntil(origin, intake.incarnation) - 1;
    }
    throw failure ?? new LatticeError('DISK_FAILED', `An earlier batch from "${origin}" could not be stored.`);
  }

  #intakeOf(origin: string, incarnation: string): Intake {
    let intake = this.#intakes.get(origin);
    if (intake?.incarnation !== incarnation) {
      const acceptedUntil = (): number => this.acceptedUntil(origin, incarnation);
      const early = new EarlyInflow({ origin, store: this.#store, messageRouter: this.#messageRouter, acceptedUntil });
      intake = { incarnation, position: acceptedUntil() - 1, attempt: 0, early };
      this.#intakes.set(origin, intake);
    }
    return intake;
  }
}

function partsOf(messages: BatchMessage[]): BatchMessage[][] {
  if (messages.every(({ shares }) => shares === undefined)) return [messages];
  const parts: BatchMessage[][] = [];
  let bytes = Number.POSITIVE_INFINITY;
  for (const message of messages) {
    bytes += messageBytesMax(message);
    if (bytes > RECORD_BYTES_MAX) {
      parts.push([]);
      bytes = messageBytesMax(message);
    }
    parts.at(-1)?.push(message);
  }
  return parts;
}

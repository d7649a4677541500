import { filterMatches, isStreamTopic, MISSED_TOPIC } from '../../../core/protocol/index.ts';
import type { BrokerStore } from '../../persistence/journal/index.ts';
import {
  type Applied,
  type BatchMessage,
  type Delivery,
  lesserQos,
  type Message,
  type Qos,
  type Receiver,
  retainedMessage,
  type Session,
  type ShareTarget,
  type StoredSubscription,
  SubscriptionIndex,
  shardedTopic,
  volatileMessage,
} from '../../persistence/state/index.ts';
import { AdvertisedShares } from '../shared-subscriptions/index.ts';
import type { SessionSender } from './session-sender.ts';

/** Delivers a session's messages: a connected client's SessionSender, or a bridge. */
export interface SessionConsumer {
  readonly session: Session;
  readonly isPersistent: boolean;
  /** Call when there may be messages to send. */
  wake(): void;
  /**
   * Sends or queues a message that was not already queued by applying its journal record. Returns the number dropped at the queue
   * limit.
   */
  offer(message: Message, topic: string, qos: Qos, sharded: boolean): number;
  /** Like offer(), for a shared subscription. Bridges have none. */
  offerShared?(message: Message, share: string, qos: Qos): number;
  /** Sends a message before its sync. Returns its packet id, 0 for QoS 0, or undefined if it has to wait. */
  sendEarly?(message: Message, qos: Qos): number | undefined;
  /** Whether it is connected, but takes messages only after their sync. */
  readonly awaitsSync?: boolean;
  /** Resends in-flight messages that migrated with the session. */
  resume?(deliveries: readonly Delivery[]): void;
  /** Sends a QoS 0 message ahead of the queue, where it could be dropped. */
  notify?(message: Message): void;
  /** Queues messages until the returned function is called. */
  pause?(): () => void;
  stop(): void;
}

/** A connected clean-session subscriber of a topic. */
export interface CleanReceiver {
  sender: SessionSender;
  /** The highest granted QoS. */
  qos: Qos;
  /** The delivery topic, with a shard prefix if `sharded`. */
  topic: string;
  sharded: boolean;
  /** Whether a packet may be copied as it is. On the readings stream, the ACL also depends on the payload. */
  takesCopy: boolean;
}

export interface Recipients {
  clean: readonly CleanReceiver[];
  /** Whether a persistent session also subscribes. */
  hasPersistent: boolean;
}

/**
 * Routes messages to connected clients. Persistent sessions get QoS 1 and 2 messages when the record is applied, so only their
 * senders are woken here. Clean sessions and QoS 0 exist only in memory.
 */
export class MessageRouter {
  readonly #store: BrokerStore;
  readonly #senders = new Map<Session, SessionConsumer>();
  #connects = 0;
  readonly clean: SubscriptionIndex<Session>;
  /** The last message of each `$SYS/` topic. */
  readonly #system = new Map<string, Buffer>();
  /** Messages dropped at session queue limits, or as possible repeats. */
  dropped = 0;
  /** Connected sessions whose queue may be backed up. `LinkPacer` removes those that are empty. */
  readonly backedUp = new Set<Session>();
  readonly advertised: AdvertisedShares<Session>;
  /** Called when the shared-subscription member chosen for a message is not connected. */
  onOrphaned: (message: Message, filter: string) => void = () => {};
  /** Whether a peer's QoS 0 message may be from before the client's connection, and so may have reached the client on another broker. */
  mayBeRepeat: (session: Session, origin: string) => boolean = () => false;
  /** Called when a client connects with a subscription to MISSED_TOPIC, or adds one. */
  onListening: (session: Session) => void = () => {};
  onDetached: (session: Session, isPersistent: boolean) => void = () => {};
  onDropped: (session: Session, count: number) => void = () => {};

  constructor(store: BrokerStore) {
    this.#store = store;
    this.clean = new SubscriptionIndex(store.state.shares);
    this.advertised = new AdvertisedShares(store.state.shares, (session) => this.isConnected(session));
    store.onApplied = (applied) => {
      this.applied(applied);
      for (const message of applied.messages) this.routeToClean(message);
      for (const { message, target } of applied.shared) {
        if (!this.#sendShared(message, target)) this.onOrphaned(message, target.filter);
      }
    };
  }

  /** Increases whenever the result of recipientsOf() may change. */
  get version(): number {
    return this.#store.state.index.version + this.clean.version + this.#connects;
  }

  /** Invalidates cached recipients. */
  aclChanged(): void {
    this.#connects += 1;
  }

  attach(sender: SessionConsumer): void {
    this.#senders.set(sender.session, sender);
    this.backedUp.add(sender.session);
    this.#refreshShares(sender.session);
    // Invalidate cached routes only for a session with subscriptions, so that publish-only devices do not clear the cache.
    if (sender.session.subscriptions.size > 0) this.#connects += 1;
    if (sender.session.subscriptions.has(MISSED_TOPIC)) this.onListening(sender.session);
  }

  senderOf(session: Session): SessionConsumer | undefined {
    return this.#senders.get(session);
  }

  connectedSessions(): Iterable<Session> {
    return this.#senders.keys();
  }

  isConnected(session: Session): boolean {
    return this.#senders.has(session);
  }

  detach(sender: SessionConsumer): void {
    sender.stop();
    if (sender.session.subscriptions.size > 0) this.#connects += 1;
    if (this.#senders.get(sender.session) === sender) this.#senders.delete(sender.session);
    const { session, isPersistent } = sender;
    if (isPersistent) {
      this.#refreshShares(session);
    } else {
      for (const filter of session.subscriptions.keys()) this.clean.remove(session.indexedFilter(filter), session);
      session.subscriptions.clear();
    }
    if (this.isConnected(session)) return;
    this.backedUp.delete(session);
    this.onDetached(session, isPersistent);
  }

  isRecipient(session: Session, { topic, shares }: BatchMessage): boolean {
    const matches = (index: SubscriptionIndex<Session>): boolean =>
      index.match(topic).some(({ subscriber }) => subscriber === session);
    if (shares?.some(({ clientId }) => clientId === session.clientId)) return true;
    return matches(this.clean) || matches(this.#store.state.index);
  }

  recipientsOf(topic: string): Recipients {
    const { index } = this.#store.state;
    const sharded = index.hasShards || this.clean.hasShards ? shardedTopic(topic) : undefined;
    const inShard = <S>(one: SubscriptionIndex<S>): readonly Receiver<S>[] =>
      sharded === undefined ? [] : one.matchShard(sharded.shard, topic);
    const clean = [
      ...this.#cleanReceivers(this.clean.match(topic), topic, false),
      ...this.#cleanReceivers(inShard(this.clean), sharded?.topic ?? topic, true),
    ].filter(({ sender }) => isStreamTopic(topic) || sender.session.mayRead(topic));
    return { clean, hasPersistent: index.match(topic).length + inShard(index).length > 0 };
  }

  /** Routes an unjournalled message. */
  routeVolatile(message: Message): void {
    this.routeVolatileToKept(message);
    this.routeToClean(message);
  }

  /** Routes a `$SYS` event of a client. Each connection causes several, so the payload is built only for a subscriber. */
  routeEvent(topic: string, payloadOf: () => string): void {
    if (this.clean.match(topic).length + this.#store.state.index.match(topic).length > 0)
      this.routeVolatile(volatileMessage(topic, Buffer.from(payloadOf())));
  }

  routeVolatileToKept(message: Message): void {
    const { index } = this.#store.state;
    const { topic } = message;
    this.#send(message, index.match(topic), topic, false);
    if (!index.hasShards) return;
    const sharded = shardedTopic(topic);
    if (sharded !== undefined) this.#send(message, index.matchShard(sharded.shard, topic), sharded.topic, true);
  }

  /** Sends a QoS 0 message to the chosen member of a shared subscription, if it is connected. */
  shareVolatile(message: Message, target: ShareTarget): void {
    this.#sendShared(message, target);
  }

  /** Routes a `$SYS` message to local clients and retains it in memory. An empty payload clears it. */
  publishSystem(topic: string, payload: Buffer): void {
    if (payload.length > 0) this.#system.set(topic, payload);
    else this.#system.delete(topic);
    this.routeVolatile(volatileMessage(topic, payload));
  }

  /** Sends retained messages for a new subscription. A persistent session already has those of QoS 1 and 2 queued. */
  sendRetained(
    sender: SessionConsumer,
    { topic: filter, qos, nl }: StoredSubscription,
    onlyTopics?: ReadonlySet<string>,
  ): void {
    for (const { retained, topic } of this.#store.state.retainedFor(sender.session.indexedFilter(filter))) {
      if (onlyTopics?.has(retained.topic) === false) continue;
      const sentQos = lesserQos(retained.qos, qos);
      if ((sender.isPersistent && sentQos > 0) || (nl ? retained.publisher : retained.via) === sender.session.clientId)
        continue;
      this.offer(sender, retainedMessage(retained, -1, filter), topic, sentQos, false);
    }
    if (!filter.startsWith('$')) return;
    if (filter === MISSED_TOPIC) this.onListening(sender.session);
    for (const [topic, payload] of this.#system) {
      if (!filterMatches(filter, topic)) continue;
      this.offer(sender, { position: -1, topic, payload, qos: 0, retain: true, marks: { filter } }, topic, 0, false);
    }
  }

  offer(sender: SessionConsumer, message: Message, topic: string, qos: Qos, sharded: boolean): void {
    if (!sender.session.mayRead(message.topic, message.payload)) return;
    this.#countDrops(sender, sender.offer(message, topic, qos, sharded));
  }

  applied({ woken, volatile, resumed, dropped }: Applied): void {
    this.dropped += dropped;
    if (resumed !== undefined) this.#senders.get(resumed.session)?.resume?.(resumed.deliveries);
    for (const session of woken) {
      if (dropped > 0 && session.queue.dropped > 0) this.onDropped(session, session.queue.dropped);
      this.#senders.get(session)?.wake();
      if (session.queue.isBackedUp && this.isConnected(session)) this.backedUp.add(session);
    }
    for (const { session, message, topic, share } of volatile) {
      if (share !== undefined) this.#sendShared(message, { filter: share, clientId: session.clientId });
      else this.#send(message, [{ subscriber: session, qos: 0 }], topic, false);
    }
  }

  #countDrops({ session }: SessionConsumer, dropped: number): void {
    if (session.queue.isBackedUp) this.backedUp.add(session);
    if (dropped === 0) return;
    this.dropped += dropped;
    this.onDropped(session, session.queue.dropped);
  }

  /** False when the member is not connected. */
  #sendShared(message: Message, { filter, clientId }: Omit<ShareTarget, 'broker'>): boolean {
    const members = this.#store.state.shares.get(filter)?.members ?? [];
    const member = members.find(({ subscriber }) => subscriber.clientId === clientId);
    const sender = member && this.#senders.get(member.subscriber);
    if (member === undefined || sender?.offerShared === undefined) return false;
    this.#countDrops(sender, sender.offerShared(message, filter, lesserQos(message.qos, member.qos)));
    return true;
  }

  #refreshShares({ subscriptions }: Session): void {
    if (this.#store.state.shares.isEmpty) return;
    for (const filter of subscriptions.keys()) if (filter.startsWith('$share/')) this.advertised.refresh(filter);
  }

  #cleanReceivers(receivers: readonly Receiver<Session>[], topic: string, sharded: boolean): CleanReceiver[] {
    return receivers.flatMap(({ subscriber, qos }) => {
      // Bridges have persistent sessions, so a clean session's consumer is a SessionSender.
      const sender = this.#senders.get(subscriber) as SessionSender | undefined;
      return sender === undefined
        ? []
        : [
            {
              sender,
              qos,
              topic,
              sharded,
              takesCopy: !sharded && !isStreamTopic(topic) && !subscriber.permissions?.isScoped,
            },
          ];
    });
  }

  routeToClean(message: Message): void {
    this.#send(message, this.clean.match(message.topic), message.topic, false);
    if (!this.clean.hasShards) return;
    const sharded = shardedTopic(message.topic);
    if (sharded === undefined) return;
    this.#send(message, this.clean.matchShard(sharded.shard, message.topic), sharded.topic, true);
  }

  #send(message: Message, receivers: readonly Receiver<Session>[], topic: string, sharded: boolean): void {
    for (const { subscriber, qos } of receivers) {
      const sender = this.#senders.get(subscriber);
      const granted = subscriber.grantedQos(message, topic, qos);
      if (sender === undefined || granted === undefined) continue;
      const origin = subscriber.move !== undefined && message.position < 0 ? message.marks?.origin : undefined;
      if (origin !== undefined && this.mayBeRepeat(subscriber, origin)) this.dropped += 1;
      else this.offer(sender, message, topic, lesserQos(message.qos, granted), sharded);
    }
  }
}

import { filterMatches } from '../../../core/protocol/index.ts';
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

/** Who brings a session its messages: the courier of its connected client, or a bridge. */
export interface SessionConsumer {
  readonly session: Session;
  /** Whether the session outlives the connection. */
  readonly isKept: boolean;
  /** There may be something to send. */
  wake(): void;
  /** Takes a message that is in no kept session's queue. Returns how many messages the bound of the queue has cost. */
  offer(message: Message, topic: string, qos: Qos, sharded: boolean): number;
  /** The same for a message of a shared subscription; clients alone have them. */
  offerShared?(message: Message, share: string, qos: Qos): number;
  /** Sends again what came with the session from another broker. */
  resume?(deliveries: readonly Delivery[]): void;
  stop(): void;
}

/** A connected client with a clean session that gets a topic's messages. */
export interface CleanReceiver {
  sender: SessionSender;
  /** The highest that it was granted. */
  qos: Qos;
  /** Under which topic: the message's own, or the one inside its shard's space. */
  topic: string;
  sharded: boolean;
}

/** Who gets the messages of a topic. */
export interface Recipients {
  clean: readonly CleanReceiver[];
  /** Whether a kept session gets them too. */
  hasKept: boolean;
}

/**
 * Routes messages to connected clients. Kept sessions got their messages of QoS 1 and 2 when the record was applied, and
 * only their couriers are woken here; clean sessions, and QoS 0, live in memory alone.
 */
export class MessageRouter {
  readonly #store: BrokerStore;
  readonly #senders = new Map<Session, SessionConsumer>();
  #connects = 0;
  /** Subscriptions of clean sessions. */
  readonly clean: SubscriptionIndex<Session>;
  /** What the broker tells of itself under `$SYS/`: the last message of each topic. */
  readonly #system = new Map<string, Buffer>();
  /** Messages dropped at the bound of a session's queue. */
  dropped = 0;
  /** Connected sessions whose queue may be backed up. `LinkPacer` removes those that are empty. */
  readonly backedUp = new Set<Session>();
  /** What other brokers are told of the members of shared subscriptions. */
  readonly advertised: AdvertisedShares<Session>;
  /** Told of a message for a member of a shared subscription who is not here. */
  onOrphaned: (message: Message, filter: string) => void = () => {};
  /** Told when a connection has ended, of the session as it is then. */
  onDetached: (session: Session, isKept: boolean) => void = () => {};
  /** Told of each drop, for the log. */
  onDropped: (session: Session, count: number) => void = () => {};

  constructor(store: BrokerStore) {
    this.#store = store;
    this.clean = new SubscriptionIndex(store.state.shares);
    this.advertised = new AdvertisedShares(store.state.shares, (session) => this.isConnected(session));
    store.onApplied = (applied) => {
      this.applied(applied);
      for (const message of applied.messages) this.#routeToClean(message);
      for (const { message, target } of applied.shared) {
        if (!this.#sendShared(message, target)) this.onOrphaned(message, target.filter);
      }
    };
  }

  /** Grows whenever what recipientsOf() says may have changed. */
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
    // A device that only publishes must not invalidate every route.
    if (sender.session.subscriptions.size > 0) this.#connects += 1;
  }

  isConnected(session: Session): boolean {
    return this.#senders.has(session);
  }

  detach(sender: SessionConsumer): void {
    sender.stop();
    if (sender.session.subscriptions.size > 0) this.#connects += 1;
    if (this.#senders.get(sender.session) === sender) this.#senders.delete(sender.session);
    const { session, isKept } = sender;
    if (isKept) {
      this.#refreshShares(session);
    } else {
      for (const filter of session.subscriptions.keys()) this.clean.remove(filter, session);
      session.subscriptions.clear();
    }
    if (this.isConnected(session)) return;
    this.backedUp.delete(session);
    this.onDetached(session, isKept);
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
    ].filter(({ sender }) => sender.session.mayRead(topic));
    return { clean, hasKept: index.match(topic).length + inShard(index).length > 0 };
  }

  /** Routes a message that is in no journal. */
  routeVolatile(message: Message): void {
    this.routeVolatileToKept(message);
    this.#routeToClean(message);
  }

  routeVolatileToKept(message: Message): void {
    const { index } = this.#store.state;
    const { topic } = message;
    this.#send(message, index.match(topic), topic, false);
    if (!index.hasShards) return;
    const sharded = shardedTopic(topic);
    if (sharded !== undefined) this.#send(message, index.matchShard(sharded.shard, topic), sharded.topic, true);
  }

  /** Sends a QoS 0 message to the member that was chosen, who is connected. */
  shareVolatile(message: Message, target: ShareTarget): void {
    this.#sendShared(message, target);
  }

  /** Routes a message of the broker about itself, and keeps it for later subscribers, unless it is empty. It never leaves this broker. */
  publishSystem(topic: string, payload: Buffer): void {
    if (payload.length > 0) this.#system.set(topic, payload);
    else this.#system.delete(topic);
    this.routeVolatile(volatileMessage(topic, payload));
  }

  /** Sends the retained messages that a new subscription asks for; those that are durable for a kept session it has already. */
  sendRetained(
    sender: SessionConsumer,
    { topic: filter, qos, nl }: StoredSubscription,
    onlyTopics?: ReadonlySet<string>,
  ): void {
    for (const { retained, topic } of this.#store.state.retainedFor(sender.session.indexedFilter(filter))) {
      if (onlyTopics?.has(retained.topic) === false) continue;
      const sentQos = lesserQos(retained.qos, qos);
      if ((sender.isKept && sentQos > 0) || (nl ? retained.publisher : retained.via) === sender.session.clientId)
        continue;
      this.offer(sender, retainedMessage(retained, -1, filter), topic, sentQos, false);
    }
    for (const [topic, payload] of this.#system) {
      if (!filterMatches(filter, topic)) continue;
      this.offer(sender, { position: -1, topic, payload, qos: 0, retain: true, marks: { filter } }, topic, 0, false);
    }
  }

  /** Hands a message to a courier, and counts what the bound of its queue has cost. */
  offer(sender: SessionConsumer, message: Message, topic: string, qos: Qos, sharded: boolean): void {
    if (!sender.session.mayRead(message.topic)) return;
    this.#countDrops(sender, sender.offer(message, topic, qos, sharded));
  }

  /** Wakes those whose kept sessions got something. */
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
      // Bridges have kept sessions, so who attends to a clean one is a client's courier.
      const sender = this.#senders.get(subscriber) as SessionSender | undefined;
      return sender === undefined ? [] : [{ sender, qos, topic, sharded }];
    });
  }

  #routeToClean(message: Message): void {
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
      this.offer(sender, message, topic, lesserQos(message.qos, granted), sharded);
    }
  }
}

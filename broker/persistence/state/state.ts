import { BROKERS_TOPIC, MESH_ROOT, SHARD_COUNT, shardTopic } from '../../../core/protocol/index.ts';
import { isIngestedMeshTopic, UNFED } from '../../topic-filters/index.ts';
import { type Applied, isApplied, nothingApplied } from './applied.ts';
import { Distribution } from './distribution.ts';
import { FeedState } from './feed-state.ts';
import { type AcceptedPosition, Intake } from './intake.ts';
import { LastMessages } from './last-messages.ts';
import { lesserQos, sequenceOf } from './message.ts';
import type { QueueLimits } from './outbound-queue.ts';
import type { BrokerRecord, Sequences, StoredSubscription } from './records.ts';
import { type Retained, type RetainedLimits, RetainedStore, retainedMessage } from './retained-store.ts';
import { Session } from './session.ts';
import { adoptMoved, beginMove, endMove, noteRemoved, removeExported, stampAfter, stamped } from './session-moves.ts';
import { wantsRetained } from './session-subscriptions.ts';
import { ShareGroups } from './share-groups.ts';
import { parseShardFilter, SubscriptionIndex } from './subscription-index.ts';
import { Wills } from './wills.ts';

export interface StateLimits extends RetainedLimits {
  queueMessagesMax: number;
  queueBytesMax: number;
  /** Per-session overrides, by client id. */
  ofSessions?: ReadonlyMap<string, QueueLimits>;
}

/**
 * A broker's persistent state, as a fold over the journal. `apply` depends only on the state, the ACLs and the record, so replay
 * is deterministic.
 *
 * Each session ignores records at or below its `appliedPosition` (see snapshot.ts). All other updates are idempotent.
 */
export class BrokerState {
  readonly #bounds: StateLimits;
  readonly #distribution: Distribution;
  readonly #intake: Intake;
  readonly brokerId: string;
  readonly sessions = new Map<string, Session>();
  /** Share members, including clean sessions. */
  readonly shares = new ShareGroups<Session>();
  readonly index = new SubscriptionIndex<Session>(this.shares);
  readonly retained: RetainedStore;
  readonly wills = new Wills();
  /** The store updates the feed's offsets directly, because most messages bypass `apply`. */
  readonly feed = new FeedState();
  readonly accepted = new Map<string, AcceptedPosition>();
  readonly last = new LastMessages(() => this.accepted.size > 0);
  /** The last applied journal position; -1 at first. */
  position = -1;
  /** Looks up the ACL that applies to a stored session until its client connects. */
  permissionsOf: (session: Session) => Session['permissions'] = () => undefined;
  onSessionsChanged: () => void = () => {};

  constructor(brokerId: string, bounds: StateLimits) {
    this.brokerId = brokerId;
    this.#bounds = bounds;
    this.retained = new RetainedStore(bounds);
    const { sessions, index, retained, wills, accepted } = this;
    this.#distribution = new Distribution({ brokerId, sessions, index });
    this.#intake = new Intake({
      sessions,
      retained,
      wills,
      accepted,
      distribution: this.#distribution,
      last: this.last,
    });
  }

  apply(position: number, record: BrokerRecord): Applied {
    this.position = position;
    const applied = nothingApplied();
    switch (record.kind) {
      case 'publish':
        this.#intake.publish(position, record, applied);
        break;
      case 'batch':
        this.#intake.takeBatch(position, record, applied);
        break;
      case 'retained':
        this.#intake.mergeRetained(position, record, applied);
        break;
      case 'feedEpoch':
      case 'feedCommit':
      case 'feedLoss':
        this.feed.apply(record);
        break;
      case 'putBack':
        this.retained.putBack(record, this.brokerId);
        break;
      case 'session':
        this.#on(position, record.clientId, (session) => {
          session.username ??= record.username;
          session.permissions ??= this.permissionsOf(session);
          if (record.isGateway !== undefined) this.#setGateway(session, record.isGateway);
        });
        break;
      case 'expiry':
        this.#onKnown(position, record.clientId, (session) => {
          session.expiry = record.expiry;
        });
        break;
      case 'end':
        this.#onKnown(position, record.clientId, (session) => this.#end(session));
        break;
      case 'subscribe':
        this.#on(position, record.clientId, (session) => {
          for (const subscription of record.subscriptions) this.#subscribe(position, session, subscription, applied);
        });
        break;
      case 'unsubscribe':
        this.#onKnown(position, record.clientId, (session) => {
          for (const filter of record.filters) {
            if (record.stampMs !== undefined) noteRemoved(session, filter, stampAfter(session, filter, record.stampMs));
            this.#unsubscribe(session, filter);
          }
        });
        break;
      case 'sent':
        this.#onKnown(position, record.clientId, ({ queue }) => {
          queue.markSent((delivery) => delivery.id === record.id, record.messageId);
        });
        break;
      case 'received':
        this.#onKnown(position, record.clientId, ({ queue }) => queue.release(record.messageId));
        break;
      case 'acked':
        for (const [clientId, ids] of record.acks) this.#onKnown(position, clientId, (session) => session.remove(ids));
        break;
      case 'released':
        this.#onKnown(position, record.clientId, ({ incoming }) => {
          if (record.messageId === undefined) incoming.clear();
          else incoming.delete(record.messageId);
        });
        break;
      case 'will':
        this.wills.keep(position, record);
        break;
      case 'willGone':
        this.wills.spend(position, record.clientId, record.connection);
        break;
      case 'moveBegin':
        this.#onKnown(position, record.clientId, (session) => {
          beginMove(session, position, record, {
            set: (subscription) => this.#setSubscription(session, subscription),
            delete: (filter) => this.#unsubscribe(session, filter),
          });
        });
        break;
      case 'given':
        this.#onKnown(position, record.clientId, (session) => removeExported(session, record.ids));
        break;
      case 'moved':
        this.#onKnown(position, record.clientId, (session) => {
          const { inflight, dropped } = adoptMoved(session, position, record.payload);
          applied.resumed = { session, deliveries: inflight };
          applied.dropped += dropped;
          applied.woken.push(session);
        });
        break;
      case 'moveEnd':
        this.#onKnown(position, record.clientId, (session) => endMove(session, record.from));
        break;
      default:
        record satisfies never;
    }
    return applied;
  }

  /** For each journal, the sequence below which its messages have been routed here. `own` names this broker's journal. */
  routedUntil(own: string): Sequences {
    const until: Sequences = { [own]: sequenceOf({ position: this.position + 1 }) };
    for (const [peer, { incarnation, position }] of this.accepted) {
      const source = `${peer.replace(/~$/, '')}/${incarnation}`;
      until[source] = Math.max(until[source] ?? 0, sequenceOf({ position: position + 1 }));
    }
    return until;
  }

  /** The retained messages that match a filter, each with its delivery topic. */
  *retainedFor(filter: string): Generator<{ retained: Retained; topic: string }> {
    const sharded = parseShardFilter(filter);
    if (sharded === undefined) {
      for (const retained of this.retained.matching(filter)) yield { retained, topic: retained.topic };
      return;
    }
    const shards = sharded.shard === '+' ? Array.from({ length: SHARD_COUNT }, (_, shard) => shard) : [sharded.shard];
    const isUnfed = sharded.filter === UNFED;
    for (const shard of shards) {
      for (const retained of this.retained.matchingIn(shard, isUnfed ? `${MESH_ROOT}/#` : sharded.filter)) {
        if (isUnfed && isIngestedMeshTopic(retained.topic)) continue;
        yield { retained, topic: shardTopic(shard, retained.topic) };
      }
    }
  }

  createSession(clientId: string): Session {
    const { queueMessagesMax, queueBytesMax, ofSessions } = this.#bounds;
    const own = ofSessions?.get(clientId);
    return new Session(clientId, own ?? { messagesMax: queueMessagesMax, bytesMax: queueBytesMax });
  }

  /** A session that was recreated during the snapshot appears twice; the later one wins. */
  restoreSession(session: Session): void {
    const earlier = this.sessions.get(session.clientId);
    if (earlier !== undefined) this.#end(earlier);
    this.sessions.set(session.clientId, session);
    for (const { topic, qos } of session.subscriptions.values())
      this.index.add(session.indexedFilter(topic), session, qos);
  }

  /** Moves a session to another key, replacing any session there. */
  rekeySession(session: Session, key: string): void {
    for (const filter of session.subscriptions.keys()) this.index.remove(session.indexedFilter(filter), session);
    this.sessions.delete(session.clientId);
    session.clientId = key;
    this.restoreSession(session);
  }

  /** Flags gateways' sessions stored in format 1, recognized by name and subscriptions. Returns whether it found any. */
  classifySessions(): boolean {
    let isChanged = false;
    for (const session of this.sessions.values()) {
      const { isGateway, clientId, username, subscriptions } = session;
      if (isGateway !== undefined || clientId !== username || !subscriptions.has(BROKERS_TOPIC)) continue;
      if (![...subscriptions.keys()].some(parseShardFilter)) continue;
      this.#setGateway(session, true);
      isChanged = true;
    }
    return isChanged;
  }

  #setGateway(session: Session, isGateway: boolean): void {
    for (const filter of session.subscriptions.keys()) this.index.remove(session.indexedFilter(filter), session);
    session.isGateway = isGateway;
    for (const { topic, qos } of session.subscriptions.values())
      this.index.add(session.indexedFilter(topic), session, qos);
  }

  #subscribe(position: number, session: Session, subscription: StoredSubscription, applied: Applied): void {
    const before = session.subscriptions.get(subscription.topic);
    this.#setSubscription(session, stamped(session, subscription));
    session.removed?.delete(subscription.topic);
    if (subscription.qos === 0 || !wantsRetained(subscription, before === undefined)) return;
    for (const { retained, topic } of this.retainedFor(session.indexedFilter(subscription.topic))) {
      if ((subscription.nl ? retained.publisher : retained.via) === session.clientId) continue;
      const qos = lesserQos(retained.qos, subscription.qos);
      if (qos === 0) continue;
      const message = retainedMessage(retained, position, subscription.topic);
      // The id includes the filter, because one SUBSCRIBE may match the same message twice.
      const id = `${position}:${subscription.topic}:${topic}`;
      this.#distribution.enqueue(session, id, message, topic, qos, applied);
    }
  }

  #setSubscription(session: Session, subscription: StoredSubscription): void {
    session.subscriptions.set(subscription.topic, subscription);
    this.index.add(session.indexedFilter(subscription.topic), session, subscription.qos);
  }

  #unsubscribe(session: Session, filter: string): void {
    if (session.subscriptions.delete(filter)) this.index.remove(session.indexedFilter(filter), session);
  }

  #end(session: Session): void {
    for (const filter of [...session.subscriptions.keys()]) this.#unsubscribe(session, filter);
    this.sessions.delete(session.clientId);
    this.onSessionsChanged();
  }

  #on(position: number, clientId: string, change: (session: Session) => void): void {
    let session = this.sessions.get(clientId);
    if (session === undefined) {
      session = this.createSession(clientId);
      this.sessions.set(clientId, session);
      this.onSessionsChanged();
    }
    if (!isApplied(position, session)) change(session);
  }

  #onKnown(position: number, clientId: string, change: (session: Session) => void): void {
    const session = this.sessions.get(clientId);
    if (session !== undefined && !isApplied(position, session)) change(session);
  }
}

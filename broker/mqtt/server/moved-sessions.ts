import { chunksOf } from '../../../core/base/structures/index.ts';
import type { BrokerStore } from '../../persistence/journal/index.ts';
import type { MovedDelivery, SessionImage } from '../../persistence/state/index.ts';
import {
  type BrokerRecord,
  type BrokerState,
  clientIdOf,
  type Delivery,
  encodeMoved,
  identityOf,
  latest,
  movedDigest,
  originOf,
  type Sequences,
  type Session,
  type StoredSubscription,
  standbyFor,
} from '../../persistence/state/index.ts';
import type { MessageProperties, WithReceiveTime } from '../../properties/index.ts';
import type { ExportedSession, MoveStore } from '../../session-migration/index.ts';
import { looksLikeBridge } from '../auth/index.ts';
import type { OfflineSessions } from './offline-sessions.ts';

export interface MovedSessionsOptions {
  brokerId: string;
  incarnation: () => string;
  store: BrokerStore;
  offline: Pick<OfflineSessions, 'end'>;
  withReceiveTime: WithReceiveTime;
  isConnected: (session: Session) => boolean;
  /** Gives the session's queued messages of shared subscriptions to other members. */
  passOnShares: (session: Session) => void;
  isOffered?: (clientId: string) => boolean;
}

type MoveParts = Omit<BrokerRecord & { kind: 'moveBegin' }, 'kind' | 'clientId' | 'from'>;

/** What an import from a newer copy of the session can skip. */
interface Overlap {
  /** The filters that this copy has had for longer. */
  filters: Set<string>;
  /** The other copy's `Session.adopted`. */
  adopted: Sequences;
}

/** Keeps each journal record far below the record size limit. */
const SUBSCRIPTIONS_PER_RECORD = 100;
const IDS_PER_RECORD = 2_048;
/** Limit on the deduplication ids passed on with a session. Older messages may be delivered twice. */
const KNOWN_EXPORTED_MAX = 65_536;

export class MovedSessions implements MoveStore {
  readonly #store: BrokerStore;
  readonly #isConnected: (session: Session) => boolean;
  readonly #isOffered: MovedSessionsOptions['isOffered'];
  readonly #withReceiveTime: WithReceiveTime;
  readonly #brokerId: string;
  readonly #incarnation: () => string;
  /** By source broker. */
  readonly #overlaps = new WeakMap<Session, Map<string, Overlap>>();
  /** Deletes a copy of a session that lives on at another broker. */
  readonly end: (clientId: string) => Promise<void>;

  constructor({
    brokerId,
    incarnation,
    store,
    isConnected,
    isOffered,
    offline,
    passOnShares,
    withReceiveTime,
  }: MovedSessionsOptions) {
    this.#withReceiveTime = withReceiveTime;
    this.#isOffered = isOffered;
    this.end = async (clientId) => {
      const session = this.#sessionOf(clientId);
      if (session === undefined) return;
      passOnShares(session);
      await offline.end(clientId);
      // Again, for the messages that were ahead of the deletion in the journal.
      passOnShares(session);
    };
    this.#store = store;
    this.#isConnected = isConnected;
    this.#brokerId = brokerId;
    this.#incarnation = incarnation;
  }

  /** The name of this broker's journal, which makes local message ids globally unique. */
  get #origin(): string {
    return `${this.#brokerId}/${this.#incarnation()}`;
  }

  isConnected = (clientId: string): boolean => {
    const session = this.#sessionOf(clientId);
    return session !== undefined && this.#isConnected(session);
  };

  sessionOf = (clientId: string): ExportedSession | undefined => {
    const session = this.#store.isEnding(clientId) ? undefined : this.#sessionOf(clientId);
    return session && this.export(session);
  };

  /** `journal`: the one that the session is from, if that is not this broker's. */
  export(session: Session, journal?: { name: string; state: BrokerState }): ExportedSession {
    const { name: origin, state } = journal ?? { name: this.#origin, state: this.#store.state };
    const imageOf = (): SessionImage => {
      const routed = state.routedUntil(origin);
      const adopted = Object.entries(session.adopted ?? {});
      return {
        username: session.username,
        subscriptions: [...session.subscriptions.values()].map((each) => ({
          ...each,
          from: latest(each.from, routed),
        })),
        incoming: [...session.incoming.keys()],
        digests: [...session.incoming.values()].map((each) => movedDigest(each).toString('base64')),
        inflight: [...session.queue.inflight].flatMap(({ messageId }) => messageId ?? []),
        known: this.#hadHere(session).map((identity) => this.#global(identity, origin)),
        removed: [...(session.removed ?? [])],
        adopted: Object.fromEntries(adopted.map(([source, until]) => [source || origin, until])),
      };
    };
    const isBridge = session.permissions?.isBridge || looksLikeBridge(clientIdOf(session.clientId));
    // The session may come from a replica of a failed broker's journal. Its messages' positions then refer to that journal instead of this
    // broker's, so they are omitted below.
    const isOwn = this.#sessionOf(session.clientId) === session;
    const propertiesOf = ({ message }: Delivery): MessageProperties | undefined =>
      isBridge
        ? this.#withReceiveTime(isOwn ? message : { ...message, position: undefined }, 'move')
        : message.properties;
    return {
      get image() {
        return imageOf();
      },
      deliveries: () =>
        [...session.queue.deliveries()].map((delivery) => this.#moved(delivery, origin, propertiesOf(delivery))),
    };
  }

  forget = async (clientId: string, identities: ReadonlySet<string>): Promise<void> => {
    // The requester has the client's unfinished QoS 2 packet ids. The client may reuse them before it returns here.
    if (this.#sessionOf(clientId)?.incoming.size) await this.#store.commit({ kind: 'released', clientId });
    await this.#give(clientId, (each) => identities.has(this.#global(identityOf(each))));
    if (!this.#isOffered?.(clientId)) return;
    // Leave shared subscriptions now. A message for the group goes to either the old session or the new one, and would be lost if it
    // reached the old one after its queue was handed over.
    const filters = [...(this.#sessionOf(clientId)?.subscriptions.keys() ?? [])].filter((each) =>
      each.startsWith('$share/'),
    );
    for (const some of chunksOf(filters, SUBSCRIPTIONS_PER_RECORD))
      await this.#store.commit({ kind: 'unsubscribe', clientId, filters: some });
  };

  /** Durably removes the deliveries that were queued before a journal position. */
  forgetBelow(clientId: string, position: number): Promise<void> {
    return this.#give(clientId, ({ message }) => message.position < position);
  }

  async #give(clientId: string, isGiven: (delivery: Delivery) => boolean): Promise<void> {
    const ids = [...(this.#sessionOf(clientId)?.queue.deliveries() ?? [])].filter(isGiven).map(({ id }) => id);
    await Promise.all(
      chunksOf(ids, IDS_PER_RECORD).map((some) => this.#store.commit({ kind: 'given', clientId, ids: some })),
    );
  }

  install = async (clientId: string, from: string, image: SessionImage): Promise<void> => {
    const { incoming, digests, inflight, removed = [], adopted } = image;
    const session = this.#sessionOf(clientId);
    const filters = new Set<string>();
    // A copy has had all of a filter's messages if it had the filter before any other copy existed, and not with QoS 0.
    const subscriptions = image.subscriptions.map(({ isProvisional, from: starts, ...theirs }) => {
      const own = session?.subscriptions.get(theirs.topic);
      if (own?.qos && !own.isProvisional && isProvisional) filters.add(theirs.topic);
      const isFenced = !own?.qos || (own.isProvisional && !isProvisional && theirs.qos > 0);
      // A copy that continues such a copy from its watermarks is as complete, unless that is a lost broker's, which may have had more.
      const isContinued = isFenced && starts !== undefined && !isProvisional && theirs.qos > 0 && !from.includes('/');
      return {
        ...storedSubscription(theirs),
        from: isFenced ? starts : undefined,
        ...(isContinued && { isProvisional: false }),
      };
    });
    if (session !== undefined && adopted !== undefined)
      this.#overlaps.set(session, (this.#overlaps.get(session) ?? new Map()).set(from, { filters, adopted }));
    const known = image.known.map((identity) => this.#local(identity));
    // Split across records because of the record size limit.
    const commit = (parts: Partial<MoveParts>) => {
      const nothing = { subscriptions: [], incoming: [], inflight: [], known: [] };
      return this.#store.commit({ kind: 'moveBegin', clientId, from, ...nothing, ...parts });
    };
    await Promise.all([
      // The merge keeps the messages in flight, so a replay must know those of QoS 1 too.
      ...[...(subscriptions.length > 0 ? (session?.queue.inflight ?? []) : [])].map(
        ({ id, qos, messageId }) =>
          qos === 1 && messageId && this.#store.commit({ kind: 'sent', clientId, id, messageId }),
      ),
      commit({ inflight }),
      ...chunksOf(incoming, IDS_PER_RECORD).map((some, at) =>
        commit({ incoming: some, digests: digests.slice(at * IDS_PER_RECORD, (at + 1) * IDS_PER_RECORD) }),
      ),
      ...chunksOf(known, IDS_PER_RECORD).map((some) => commit({ known: some })),
      ...chunksOf(subscriptions, SUBSCRIPTIONS_PER_RECORD).map((some) => commit({ subscriptions: some })),
      ...chunksOf(removed, SUBSCRIPTIONS_PER_RECORD).map((some) => commit({ removed: some })),
    ]);
  };

  adopt = async (clientId: string, from: string, deliveries: MovedDelivery[]): Promise<void> => {
    const local = this.#withoutOverlap(clientId, from, deliveries).map((each) => ({
      ...each,
      identity: this.#local(each.identity),
    }));
    const payload = Buffer.concat(local.filter((each) => !this.#isWithOtherMember(clientId, each)).map(encodeMoved));
    await this.#store.commit({ kind: 'moved', clientId, from, payload });
  };

  finish = async (clientId: string, from: string): Promise<void> => {
    const move = this.#sessionOf(clientId)?.move;
    if (move?.from.has(from) === true) await this.#store.commit({ kind: 'moveEnd', clientId, from });
  };

  /** Omits the messages that were routed to this copy as well, because it has had their subscription for longer than the other copy. */
  #withoutOverlap(clientId: string, from: string, deliveries: MovedDelivery[]): MovedDelivery[] {
    const session = this.#sessionOf(clientId);
    const overlap = session && this.#overlaps.get(session)?.get(from);
    if (session === undefined || !overlap?.filters.size) return deliveries;
    const routed = this.#store.state.routedUntil(this.#origin);
    return deliveries.filter(({ identity, topic, phase }) => {
      const { source = '', sequence = 0 } = originOf(identity) ?? {};
      // A message that the other copy has adopted may come from a still older copy, or from this one.
      if (phase !== 'queued' || sequence < (overlap.adopted[source] ?? 0) || sequence >= (routed[source] ?? 0))
        return true;
      return !session.subscriptions.matching(topic).some((each) => overlap.filters.has(each.topic));
    });
  }

  /**
   * Whether a shared subscription's message has come here for another member, as when this broker stood in for the source. A session on
   * standby does not count, since it may yet be dropped.
   */
  #isWithOtherMember(clientId: string, { share = '', identity }: MovedDelivery): boolean {
    return (this.#store.state.shares.get(share)?.members ?? []).some(
      ({ subscriber: other }) =>
        other.clientId !== clientId && other.move?.known.has(identity) && standbyFor(other).length === 0,
    );
  }

  #sessionOf(clientId: string): Session | undefined {
    return this.#store.state.sessions.get(clientId);
  }

  #moved(delivery: Delivery, origin: string, properties: MessageProperties | undefined): MovedDelivery {
    const { message, topic, qos, messageId, phase, share } = delivery;
    return {
      identity: this.#global(identityOf(delivery), origin),
      topic,
      ...(topic === message.topic ? {} : { messageTopic: message.topic }),
      payload: Buffer.from(message.payload as string),
      isText: typeof message.payload === 'string',
      qos: qos === 2 ? 2 : 1,
      messageQos: message.qos,
      retain: message.retain,
      properties,
      retained: message.marks?.retained,
      filter: message.marks?.filter,
      ...(messageId === undefined ? {} : { messageId }),
      phase,
      ...(share === undefined ? {} : { share }),
    };
  }

  /** Deduplication ids of the messages that a still-migrating session has already delivered here. */
  #hadHere({ move, queue }: Session): string[] {
    if (move === undefined) return [];
    const held = new Set([...queue.deliveries()].map(identityOf));
    const had = [...move.known].filter((identity) => !held.has(identity));
    return had.slice(-KNOWN_EXPORTED_MAX);
  }

  #global(identity: string, origin: string = this.#origin): string {
    return identity.startsWith('=') ? `${origin}/${identity.slice(1)}` : identity;
  }

  #local(identity: string): string {
    return identity.startsWith(`${this.#origin}/`) ? `=${identity.slice(this.#origin.length + 1)}` : identity;
  }
}

function storedSubscription(subscription: SessionImage['subscriptions'][number]): StoredSubscription {
  const { topic, qos, rh, rap, nl, subscriptionIdentifier, stampMs } = subscription;
  return {
    topic,
    qos,
    stampMs,
    ...(rh === undefined ? {} : { rh }),
    ...(rap === undefined ? {} : { rap }),
    ...(nl === undefined ? {} : { nl }),
    ...(subscriptionIdentifier === undefined ? {} : { subscriptionIdentifier }),
  };
}

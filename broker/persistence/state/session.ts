import { MESH_ROOT, parseShardTopic, shardTopic } from '../../../core/protocol/index.ts';
import { UNFED } from '../../topic-filters/index.ts';
import type { DeliveryId, Message, Qos } from './message.ts';
import { OutboundQueue, type QueueLimits } from './outbound-queue.ts';
import type { Sequences, SessionExpiry } from './records.ts';
import { SessionSubscriptions } from './session-subscriptions.ts';

export const BRIDGE_SESSION_PREFIX = '$bridge/';

export interface SessionMove {
  /** The brokers that have, or may have, another copy of the session. */
  from: Set<string>;
  /** Ids of the messages seen since the migration began, for deduplication. */
  known: Set<string>;
  /** Packet ids in flight at a source broker. */
  reserved: Set<number>;
}

/** The lost brokers' journals (`broker/incarnation`) from which a session was adopted, until its client has connected. */
export const standbyFor = (session: Session | undefined): string[] =>
  [...(session?.move?.from ?? [])].filter((from) => from.includes('/'));

/** A client's state: persistent with clean=0, otherwise for one connection. */
export class Session {
  /** The client id scoped to its account (session-key.ts). */
  clientId: string;
  readonly queue: OutboundQueue;
  readonly subscriptions = new SessionSubscriptions();
  /** The owning account; undefined until a client has connected. */
  username: string | undefined;
  /**
   * Whether this is a gateway's main session, named after its account. Undefined if stored in format 1, which lacks
   * the flag.
   */
  isGateway: boolean | undefined;
  /**
   * Monotonic time when the client went offline; undefined while connected or connecting. Not persisted, because without an RTC
   * the wall clock may jump by decades after a restart.
   */
  offlineSinceMs: number | undefined;
  /** Set by MQTT 5 clients. */
  expiry: SessionExpiry | undefined;
  /** Records up to this position are already applied; see snapshot.ts. */
  appliedPosition = -1;
  /** Set while another broker may have a copy of the session; see session-moves.ts. */
  move: SessionMove | undefined;
  /** The filters that the client has unsubscribed from, each with its `stampMs`. Only a broker with peers records them. */
  removed: Map<string, number> | undefined;
  /** Every message that other copies have handed over is below these sequences. This broker's own source is ''. */
  adopted: Sequences | undefined;
  /** The owner's ACL, which is not stored. Always set while a client is connected. */
  permissions:
    | {
        readonly isBridge?: boolean;
        readonly isDevice?: boolean;
        mayRead(topic: string, payload?: Buffer | string): boolean;
        maySubscribe(filter: string): boolean;
        readonly isScoped?: boolean;
      }
    | undefined;
  #nextMessageId = 1;
  #incoming: Map<number, Message> | undefined;
  #pendingIncoming: Map<number, ((error?: Error) => void)[]> | undefined;

  constructor(clientId: string, bounds: QueueLimits) {
    this.clientId = clientId;
    this.queue = new OutboundQueue(bounds);
  }

  /** Incoming QoS 2 messages awaiting PUBREL, by packet id. */
  get incoming(): Map<number, Message> {
    this.#incoming ??= new Map();
    return this.#incoming;
  }

  /** Callbacks of incoming QoS 2 messages that are not yet synced. They survive a reconnect. */
  get pendingIncoming(): Map<number, ((error?: Error) => void)[]> {
    this.#pendingIncoming ??= new Map();
    return this.#pendingIncoming;
  }

  mayRead(topic: string, payload?: Buffer | string): boolean {
    return this.permissions?.mayRead(topic, payload) ?? true;
  }

  /**
   * The filter under which a subscription is indexed. A gateway's shard filter is narrowed to messages that it cannot fetch from
   * the feed.
   */
  indexedFilter(filter: string): string {
    const sharded = this.isGateway ? parseShardTopic(filter) : undefined;
    return sharded?.topic === `${MESH_ROOT}/#` ? shardTopic(sharded.shard, UNFED) : filter;
  }

  /** The QoS granted for a message that matches; undefined when it would be an unwanted echo. */
  grantedQos({ marks, publisher }: Message, topic: string, qos: Qos): Qos | undefined {
    if (marks?.via === this.clientId) return undefined;
    if (marks?.isRepeatedReading && (this.permissions?.isBridge || this.clientId.startsWith(BRIDGE_SESSION_PREFIX)))
      return undefined;
    return publisher === this.clientId ? this.subscriptions.echoQos(topic, qos) : qos;
  }

  /** The next free packet id, cycling through 1 to 65535 (MQTT 3.1.1, 2.3.1). */
  takeMessageId(): number {
    for (;;) {
      const candidate = this.#nextMessageId;
      this.#nextMessageId = candidate === 65_535 ? 1 : candidate + 1;
      if (!this.queue.isInflight(candidate) && this.move?.reserved.has(candidate) !== true) return candidate;
    }
  }

  /** Continues the packet ids at an arbitrary one, to avoid those that an unreachable copy of the session has in flight. */
  skipMessageIds(seed: number): void {
    this.#nextMessageId = (Math.floor(seed) % 65_535) + 1;
  }

  /** After a restart, continues from the highest id in flight. */
  continueMessageIds(): void {
    for (const { messageId } of this.queue.inflight) {
      if (messageId !== undefined && messageId >= this.#nextMessageId) this.#nextMessageId = (messageId % 65_535) + 1;
    }
  }

  remove(ids: readonly DeliveryId[]): void {
    for (const id of ids) this.queue.remove(id);
  }
}

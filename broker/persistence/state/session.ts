import { MESH_ROOT, parseShardTopic, shardTopic } from '../../../core/protocol/index.ts';
import { UNFED } from '../../topic-filters/index.ts';
import type { DeliveryId, Message, Qos } from './message.ts';
import { OutboundQueue, type QueueBounds } from './outbound-queue.ts';
import type { SessionExpiry } from './records.ts';
import { SessionSubscriptions } from './session-subscriptions.ts';

/** Client ids of bridges begin with it. */
export const BRIDGE_SESSION_PREFIX = '$bridge/';

/** A session that is on its way here. */
export interface SessionMove {
  /** The brokers that it comes from. */
  from: Set<string>;
  /** Identities of all that it has or had here since, so that nothing comes twice. */
  known: Set<string>;
  /** Packet ids that are in flight elsewhere. */
  reserved: Set<number>;
}

/** What a broker keeps for a client: across connections when it came with clean=0, else for one connection. */
export class Session {
  /** The client id scoped to its account (session-migration/session-key.ts). */
  clientId: string;
  readonly queue: OutboundQueue;
  readonly subscriptions = new SessionSubscriptions();
  /** The account that owns it. Undefined when nobody has connected with it yet. */
  username: string | undefined;
  /** Whether it is a gateway's main session, named after its account. Format 1 did not record that. */
  isGateway: boolean | undefined;
  /**
   * Monotonic ms since which its client is away; undefined while it is connected, or about to be. It is not durable: a restart
   * begins anew, since the wall clock of a computer without a clock of its own may leap by decades after each.
   */
  awaySinceMs: number | undefined;
  /** Set by MQTT 5 clients. */
  expiry: SessionExpiry | undefined;
  /** Records up to this position are part of it already; see snapshot.ts. */
  appliedPosition = -1;
  /** What is known of it while it moves here from other brokers. */
  move: SessionMove | undefined;
  /** The owner's ACL, which is not stored. Always set while a client is connected. */
  permissions:
    | { isConsole?: boolean; mayRead(topic: string): boolean; maySubscribe(filter: string): boolean }
    | undefined;
  #nextMessageId = 1;
  #incoming: Map<number, Message> | undefined;
  #pendingIncoming: Map<number, ((error?: Error) => void)[]> | undefined;

  constructor(clientId: string, bounds: QueueBounds) {
    this.clientId = clientId;
    this.queue = new OutboundQueue(bounds);
  }

  /** QoS 2 messages from this client that wait for PUBREL, by packet id. */
  get incoming(): Map<number, Message> {
    this.#incoming ??= new Map();
    return this.#incoming;
  }

  /** Those of them that are on their way into the journal, and who waits for each. A reconnect does not change that. */
  get pendingIncoming(): Map<number, ((error?: Error) => void)[]> {
    this.#pendingIncoming ??= new Map();
    return this.#pendingIncoming;
  }

  mayRead(topic: string): boolean {
    return this.permissions?.mayRead(topic) ?? true;
  }

  /** The filter by which a subscription is routed; see UNFED. */
  indexedFilter(filter: string): string {
    const sharded = this.isGateway ? parseShardTopic(filter) : undefined;
    return sharded?.topic === `${MESH_ROOT}/#` ? shardTopic(sharded.shard, UNFED) : filter;
  }

  /** The QoS granted for a message that matches; undefined when it would be an unwanted echo. */
  grantedQos({ marks, publisher }: Message, topic: string, qos: Qos): Qos | undefined {
    if (marks?.via === this.clientId) return undefined;
    return publisher === this.clientId ? this.subscriptions.echoQos(topic, qos) : qos;
  }

  /** A packet id that is not in flight; 1 to 65535 in turn (MQTT 3.1.1, 2.3.1). */
  takeMessageId(): number {
    for (;;) {
      const candidate = this.#nextMessageId;
      this.#nextMessageId = candidate === 65_535 ? 1 : candidate + 1;
      if (!this.queue.isInflight(candidate) && this.move?.reserved.has(candidate) !== true) return candidate;
    }
  }

  /** After a restart: begin behind the ids that are in flight. */
  continueMessageIds(): void {
    for (const { messageId } of this.queue.inflight) {
      if (messageId !== undefined && messageId >= this.#nextMessageId) this.#nextMessageId = (messageId % 65_535) + 1;
    }
  }

  remove(ids: readonly DeliveryId[]): void {
    for (const id of ids) this.queue.remove(id);
  }
}

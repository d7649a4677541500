import { isKey } from '../../../core/base/bytes/index.ts';
import type { Clock } from '../../../core/base/time/index.ts';
import { FIRST_RECEIVED } from '../../../core/protocol/index.ts';
import type { FeedRecorder, InputRules } from '../../feed/index.ts';
import { NO_SHARD, type ReceiptContext } from '../../persistence/state/index.ts';
import { findProperty, PROPERTY, propertiesEnd, varintEnd } from '../../properties/index.ts';
import { TOPIC_BYTES_MAX } from '../auth/index.ts';
import type { Connection, DeviceObserver, FastPathHandler } from '../server/index.ts';
import { checkProperties, type PacketInterceptor, type StrictStream, topicNameFault } from '../validation/index.ts';
import { acknowledgeNow } from './quick-ack.ts';
import type { Route, RouteTable } from './route-table.ts';

const PUBLISH_QOS_0 = 0x30;
const PUBLISH_QOS_1 = 0x32;
const PUBLISH_QOS_1_DUP = 0x3a;
const PUBACK = 0x40;
const PINGREQ = 0xc0;
const PINGRESP = Uint8Array.of(0xd0, 0);

/** Takes the PUBLISH at [start, end), whose topic ends at `topicEnd`. False leaves it to the slow path. */
type Take = (
  from: FastPathConnection,
  route: Route,
  bytes: Uint8Array,
  start: number,
  end: number,
  topicEnd: number,
) => boolean;

/** The part of the fast path that all connections share. */
interface SharedPath {
  readonly commandTopic: string;
  readonly routes: RouteTable;
  readonly recorder: FeedRecorder;
  readonly inputs: InputRules;
  readonly observer: DeviceObserver;
  readonly clock: Clock;
  takeDurable: Take;
  routeVolatile: Take;
  isShared(topic: string): boolean;
  chunkDone(): void;
  mayKeepReading(handler: FastPathConnection): boolean;
}

let grants = 0;

/**
 * One connection's fast path: handles simple QoS 0 and 1 PUBLISH, PUBACK and PINGREQ, and passes everything else to Aedes. While
 * Aedes has a packet of this client, its publishes go there too, to keep their order.
 */
export class FastPathConnection implements PacketInterceptor, FastPathHandler {
  readonly connection: Connection;
  readonly stream: StrictStream;
  readonly #fastPath: SharedPath;
  /** The number of this client's packets that Aedes (the slow path) is still handling. Starts at 1, for CONNECT. */
  #slow = 1;
  #lastRoute: Route | undefined;
  /** A process-wide unique number for this connection and ACL version. A route stores it to cache that the publish was authorized. */
  #grant = grants++;
  /** The ACL version plus the route table's generation, to detect stale caches. Both only grow, so the sum changes with either. */
  #version: number | undefined;
  #listsUnread = false;
  #announcerShard = NO_SHARD;
  #hasTaken = false;
  #isPublisher = false;
  /** Whether the current chunk has a PUBACK. */
  #hasAcknowledged = false;
  /** Whether the client has published in the current chunk. */
  hasPublished = false;
  /** Set after a failed journal write: reading stops, and the client is disconnected shortly. */
  isHeld = false;
  #account = '';
  #receiptContext: ReceiptContext | undefined;

  constructor(fastPath: SharedPath, connection: Connection, stream: StrictStream) {
    this.#fastPath = fastPath;
    this.connection = connection;
    this.stream = stream;
  }

  /** The receive time and account to record with a message. Packets from one socket read normally share them. */
  receiptContext(shard: number): ReceiptContext {
    this.#receiptContext ??= this.#fastPath.recorder.contextOf(this.#account);
    return this.#fastPath.recorder.contextIn(shard, this.#receiptContext);
  }

  /** The time from which message expiry counts. 0 for MQTT 3, which has no expiry, to save reading the clock. */
  get receivedMs(): number {
    return this.connection.mqtt5 === undefined ? 0 : this.#fastPath.clock.wallMs();
  }

  get hasJournalled(): boolean {
    return this.#receiptContext !== undefined;
  }

  /** Aedes has finished with a packet. */
  slowDone(): void {
    if (this.#slow > 0) this.#slow -= 1;
  }

  take(bytes: Uint8Array, start: number, bodyStart: number, end: number): boolean {
    this.#isPublisher ||= (bytes[start] as number) >> 4 === PUBLISH_QOS_0 >> 4;
    const isTaken = this.#takes(bytes, start, bodyStart, end);
    if (isTaken) this.#hasTaken = true;
    else this.#slow += 1;
    return isTaken;
  }

  isDeviceList(topic: string): boolean {
    return this.#mayPublish(topic) && this.#fastPath.recorder.isDeviceList(topic);
  }

  chunkDone(): boolean {
    this.#fastPath.chunkDone();
    if (this.#hasTaken) this.connection.client._keepaliveTimer?.refresh();
    if (this.#hasAcknowledged && this.#isPublisher && !this.hasPublished) acknowledgeNow(this.connection.socket);
    this.#hasTaken = false;
    this.#hasAcknowledged = false;
    const mayKeepReading = this.#fastPath.mayKeepReading(this);
    this.hasPublished = false;
    this.#receiptContext = undefined;
    return mayKeepReading;
  }

  #takes(bytes: Uint8Array, start: number, bodyStart: number, end: number): boolean {
    switch (bytes[start]) {
      case PUBLISH_QOS_0:
        return this.#slow === 0 && this.#publish(bytes, start, bodyStart, end, false);
      case PUBLISH_QOS_1:
      case PUBLISH_QOS_1_DUP:
        return this.#slow === 0 && this.#publish(bytes, start, bodyStart, end, true);
      case PUBACK:
        return (
          this.#isPlainAck(bytes, bodyStart + 2, end) &&
          this.#acknowledge(((bytes[bodyStart] as number) << 8) | (bytes[bodyStart + 1] as number))
        );
      case PINGREQ:
        if (end !== bodyStart || this.stream.outbox.isBlocked || this.#slow > 0) return false;
        this.stream.outbox.write(PINGRESP);
        return true;
      default:
        return false;
    }
  }

  #publish(bytes: Uint8Array, start: number, bodyStart: number, end: number, isQos1: boolean): boolean {
    const topicStart = bodyStart + 2;
    if (topicStart > end || this.connection.sender === undefined) return false;
    if (this.connection.isCommandOnly || this.connection.isReported) return false;
    if (isQos1 && this.connection.mayResend) return false;
    const topicEnd = topicStart + (((bytes[bodyStart] as number) << 8) | (bytes[bodyStart + 1] as number));
    if (topicEnd + (isQos1 ? 2 : 0) > end) return false;
    if (isQos1 && bytes[topicEnd] === 0 && bytes[topicEnd + 1] === 0) return false;
    const propertiesAt = topicEnd + (isQos1 ? 2 : 0);
    if (this.connection.mqtt5 !== undefined && (propertiesAt === end || bytes[propertiesAt] !== 0)) {
      if (typeof checkProperties(bytes, propertiesAt, end, 'PUBLISH') !== 'number') return false;
      if (findProperty(bytes, propertiesAt, PROPERTY.topicAlias) >= 0)
        return this.#publishAliased((bytes as Buffer).subarray(start, end), isQos1);
    }
    const route = this.#routeOf(bytes, topicStart, topicEnd);
    if (route === undefined || this.#fastPath.isShared(route.topic)) return false;
    if (this.#fastPath.observer.follows(route.topic, this.connection)) return false;
    // Leave topics with a No Local subscription to the slow path, because a batch does not record who published.
    if (this.connection.sender.session.subscriptions.hasNoLocal(route.topic)) return false;
    // Leave another site's readings to the slow path, which keeps their times in order; see BridgedOrder.
    if (route.shard !== NO_SHARD && this.#isBridged(bytes as Buffer, propertiesAt)) return false;
    this.hasPublished = true;
    // QoS 0 must not overtake what the same client published before it [MQTT-4.6.0-6].
    if (!isQos1 && this.connection.pendingPublishes > 0) return false;
    const isTaken = isQos1
      ? this.#fastPath.takeDurable(this, route, bytes, start, end, topicEnd)
      : this.#fastPath.routeVolatile(this, route, bytes, start, end, topicEnd);
    if (!isTaken || (route.shard === NO_SHARD && !this.#listsUnread)) return isTaken;
    const payloadAt = this.connection.mqtt5 === undefined ? propertiesAt : propertiesEnd(bytes, propertiesAt);
    if (route.shard === NO_SHARD) this.#noteUnread(route, bytes as Buffer, payloadAt, end);
    else this.connection.share?.charge(route.shard, route.topic, end - payloadAt);
    return true;
  }

  #isBridged(bytes: Buffer, propertiesAt: number): boolean {
    if (this.connection.mqtt5 === undefined || bytes[propertiesAt] === 0) return false;
    return FIRST_RECEIVED.find(bytes.subarray(propertiesAt, propertiesEnd(bytes, propertiesAt))) !== undefined;
  }

  #noteUnread(route: Route, bytes: Buffer, start: number, end: number): void {
    const { inputs } = this.#fastPath;
    route.isUnread ??= inputs.isUnread(route.topic);
    if (route.isUnread) inputs.unread.note(this.connection.identity?.username ?? '', route.topic, bytes, start, end);
  }

  #publishAliased(aliased: Buffer, isQos1: boolean): boolean {
    const packet = this.connection.aliases?.resolve(aliased);
    return Buffer.isBuffer(packet) && this.#publish(packet, 0, varintEnd(packet, 1), packet.length, isQos1);
  }

  /** Whether nothing follows the packet id but, in MQTT 5, the reason code Success and an empty property block. */
  #isPlainAck(bytes: Uint8Array, at: number, end: number): boolean {
    if (at >= end) return at === end;
    return this.connection.mqtt5 !== undefined && end - at <= 2 && bytes[at] === 0 && bytes[end - 1] === 0;
  }

  #acknowledge(packetId: number): boolean {
    const { sender } = this.connection;
    if (packetId === 0 || !sender?.session.queue.expects('puback', packetId)) return false;
    sender.acknowledge(packetId);
    this.#hasAcknowledged = true;
    return true;
  }

  /** Undefined unless the client is known to be allowed to publish to the topic. */
  #routeOf(bytes: Uint8Array, start: number, end: number): Route | undefined {
    const { permissions } = this.connection;
    const version = permissions && permissions.version + this.#fastPath.routes.generation;
    if (version !== this.#version) {
      this.#version = version;
      this.#account = permissions?.account ?? '';
      this.#listsUnread = permissions?.isDevice || permissions?.isBridge === true;
      this.#lastRoute = undefined;
      this.#grant = grants++;
      this.#announcerShard = this.#fastPath.recorder.announcerShardOf(this.#account);
    }
    const last = this.#lastRoute;
    if (last !== undefined && isKey(last.bytes, bytes, start, end)) return last;
    const route = this.#fastPath.routes.find(bytes, start, end) ?? this.#newRoute(bytes, start, end);
    if (route === undefined || !(route.grant === this.#grant || this.#mayPublish(route.topic))) return undefined;
    route.grant = this.#grant;
    this.#lastRoute = this.#announcerShard === NO_SHARD ? route : this.#announced(route);
    return this.#lastRoute;
  }

  /**
   * Returns the route with the shard of this account's Home Assistant discovery topics, if it applies. The route is copied,
   * because other connections share it.
   */
  #announced(route: Route): Route {
    const shard = this.#announcerShard;
    if (route.shard === shard) return route;
    if (route.announced?.shard === shard) return route.announced;
    if (!this.#fastPath.recorder.isAnnounceable(route.topic)) return route;
    route.announced = { ...route, shard, announced: undefined };
    return route.announced;
  }

  /** Adds only valid, permitted topics, so that unauthorized publishes cannot fill the table. */
  #newRoute(bytes: Uint8Array, start: number, end: number): Route | undefined {
    if (end - start > TOPIC_BYTES_MAX || topicNameFault(bytes, start, end, 'topic name') !== undefined)
      return undefined;
    const topic = Buffer.from(bytes.buffer, bytes.byteOffset + start, end - start).toString('utf8');
    return this.#mayPublish(topic) ? this.#fastPath.routes.add(topic) : undefined;
  }

  #mayPublish(topic: string): boolean {
    const { permissions, sender } = this.connection;
    if (permissions === undefined || sender === undefined || topic === this.#fastPath.commandTopic) return false;
    // A lock-out needs an audit notice, which the general path writes.
    if (topic.endsWith('/access')) return false;
    return permissions.mayPublish(topic) && permissions.topicFor(topic) === topic;
  }
}

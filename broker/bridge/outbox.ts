import type { SessionConsumer } from '../mqtt/server/index.ts';
import {
  createDelivery,
  type Delivery,
  deliveryIdOf,
  type Message,
  ownMessage,
  type Qos,
  type Session,
} from '../persistence/state/index.ts';
import { encodedBytes, isExpired } from '../properties/index.ts';
import type { EchoMemory, LoopBreaker } from './loop-guard.ts';
import { HOPS_MAX, parsePath } from './path.ts';
import type { BridgeCounters, BridgePort } from './port.ts';
import { type PacketProperties, toPacketProperties } from './properties.ts';
import type { Routes } from './routes.ts';

/** The outbox's view of a connection to the remote broker. */
export interface Channel {
  readonly inflightMax: number;
  /** The remote broker's limit on payload plus topic. */
  readonly bytesMax: number;
  readonly carriesPath: boolean;
  /** Undefined if the remote broker will not echo the message. */
  echoesOf(retain: boolean): EchoMemory | undefined;
  /** If true, sending pauses until the next wake(). */
  isFull(): boolean;
  /** Calls `done` once, on acknowledgement (on write at QoS 0) or refusal, and never after the connection has closed. */
  publish(message: OutMessage, done: (refusal?: Error) => void): void;
}

export interface OutMessage {
  topic: string;
  payload: Buffer | string;
  qos: 0 | 1;
  retain: boolean;
  dup: boolean;
  path: readonly string[];
  properties: PacketProperties;
}

export interface OutboxOptions {
  session: Session;
  port: BridgePort;
  routes: Routes;
  breaker: LoopBreaker;
  counters: BridgeCounters;
  monotonicMs: () => number;
  wallMs: () => number;
  onDropped: (cause: 'loop' | 'refused', topic: string, reason: string) => void;
}

/**
 * Sends the bridge session's messages in order: first those in flight at the last disconnect, then the queue. A message leaves
 * the session when the remote broker acknowledges it.
 */
export class Outbox implements SessionConsumer {
  readonly session: Session;
  readonly isPersistent = true;
  readonly #options: OutboxOptions;
  #channel: Channel | undefined;
  #isHeld = false;
  #isSending = false;
  #outstanding = 0;
  #toResend: Delivery[] = [];
  #backlog: { left: number; onSent: () => void } | undefined;

  constructor(options: OutboxOptions) {
    this.#options = options;
    this.session = options.session;
  }

  get awaitsSync(): boolean {
    return this.#channel !== undefined;
  }

  open(channel: Channel): void {
    this.#channel = channel;
    this.#outstanding = 0;
    this.#toResend = [...this.session.queue.inflight];
    this.wake();
  }

  /** Calls back once everything now queued has been sent, unless the connection ends first. */
  afterBacklog(onSent: () => void): void {
    this.#backlog = { left: this.#toResend.length + this.session.queue.waiting, onSent };
    this.#checkBacklog();
  }

  /** Call on disconnect. In-flight and queued messages stay in the session, except for QoS 0. */
  close(): void {
    this.#channel = undefined;
    this.#toResend = [];
    this.#backlog = undefined;
    this.#shed();
  }

  /** Stops sending but still processes acknowledgements. */
  hold(): void {
    this.#isHeld = true;
  }

  stop(): void {
    this.close();
  }

  offer(message: Message, topic: string, qos: Qos, sharded: boolean): number {
    const delivery = createDelivery(deliveryIdOf(message, sharded), ownMessage(message), topic, qos);
    const dropped = this.session.queue.push(delivery);
    this.wake();
    return dropped;
  }

  wake(): void {
    const channel = this.#channel;
    if (channel === undefined) {
      this.#shed();
      return;
    }
    // Guard against recursion: a QoS 0 send completes inside publish(), which would re-enter here for every message.
    if (this.#isSending) return;
    this.#isSending = true;
    try {
      while (this.#channel === channel && !this.#isHeld && !channel.isFull() && this.#sendNext(channel));
    } finally {
      this.#isSending = false;
    }
    this.#checkBacklog();
  }

  #checkBacklog(): void {
    const { left, onSent } = this.#backlog ?? {};
    // Part of the backlog may have been dropped at the queue limit.
    const hasMore = this.#toResend.length + this.session.queue.waiting > 0;
    if (left === undefined || (left > 0 && hasMore)) return;
    this.#backlog = undefined;
    onSent?.();
  }

  /** False if nothing can be sent now. */
  #sendNext(channel: Channel): boolean {
    const { queue } = this.session;
    const next = this.#toResend[0] ?? queue.peek();
    if (next === undefined || (next.qos > 0 && this.#outstanding >= channel.inflightMax)) return false;
    const isAgain = this.#toResend.shift() !== undefined;
    if (!isAgain) queue.take(next.qos > 0 ? this.session.takeMessageId() : undefined);
    if (this.#backlog !== undefined) this.#backlog.left -= 1;
    this.#send(channel, next, isAgain);
    return true;
  }

  #send(channel: Channel, delivery: Delivery, dup: boolean): void {
    const { routes, breaker, counters, monotonicMs, onDropped } = this.#options;
    const { message, topic } = delivery;
    const { payload, marks } = message;
    const remoteTopic = routes.toRemote(topic);
    // Drop the message if no route matches any more: the routes have changed since it was queued.
    if (remoteTopic === undefined) {
      counters.invalid += 1;
      this.#settle(delivery);
      return;
    }
    const nowMs = this.#options.wallMs();
    if (isExpired(message.properties, nowMs)) {
      this.#settle(delivery);
      return;
    }
    // MQTT 3.1.1 has no properties, so it carries neither a receive time nor the path (the brokers that the message has passed).
    const timed = channel.carriesPath ? this.#options.port.withReceiveTime(message, 'bridge') : message.properties;
    const properties = toPacketProperties(timed, nowMs);
    // Another mesh's bridge, connected as a client, sends its path as an ordinary user property.
    const path = [...parsePath(properties.userProperties), ...this.#pathOf(delivery)];
    const retain = message.retain || marks?.retained === true;
    const mayFlood = channel.carriesPath || marks?.origin === undefined;
    if (path.length > HOPS_MAX || (!dup && !breaker.mayLeave({ topic, payload, retain, mayFlood }, monotonicMs()))) {
      counters.loop += 1;
      onDropped('loop', topic, `loop detected on "${topic}"`);
      this.#settle(delivery);
      return;
    }
    if (Buffer.byteLength(remoteTopic) + payload.length + encodedBytes(message.properties) > channel.bytesMax) {
      counters.refused += 1;
      onDropped('refused', topic, `the remote packet size limit is ${channel.bytesMax} bytes`);
      this.#settle(delivery);
      return;
    }
    if (routes.comesIn(remoteTopic)) channel.echoesOf(retain)?.sent(remoteTopic, payload, monotonicMs());
    const qos = delivery.qos === 0 ? 0 : 1;
    this.#outstanding += qos;
    channel.publish({ topic: remoteTopic, payload, qos, retain, dup, path, properties }, (refusal) => {
      if (this.#channel !== channel) return;
      this.#outstanding -= qos;
      if (refusal === undefined) {
        counters.sent += 1;
      } else {
        counters.refused += 1;
        onDropped('refused', topic, refusal.message);
      }
      this.#settle(delivery);
      this.wake();
    });
  }

  /** The brokers that the message has passed, including this one. */
  #pathOf({ message: { marks } }: Delivery): string[] {
    const { port } = this.#options;
    const path = [...(marks?.path ?? [])];
    if (marks?.origin !== undefined) path.push(port.nodeName(marks.origin));
    path.push(port.nodeName());
    return path;
  }

  #settle({ id, messageId }: Delivery): void {
    if (messageId === undefined) return;
    if (this.session.queue.acknowledge(messageId) === undefined) return;
    this.#options.port.acknowledged(this.session.clientId, id);
  }

  #shed(): void {
    const { queue } = this.session;
    const before = queue.size;
    queue.dropVolatile();
    this.#options.counters.down += before - queue.size;
  }
}

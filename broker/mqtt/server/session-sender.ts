import type { Duplex } from 'node:stream';
import { generate } from 'mqtt-packet';
import { LatticeError } from '../../../core/base/errors/index.ts';
import type { Timer } from '../../../core/base/time/index.ts';
import type { BrokerStore } from '../../persistence/journal/index.ts';
import {
  clientIdOf,
  createDelivery,
  type Delivery,
  deliveryIdOf,
  type Message,
  ownMessage,
  type Qos,
  type Session,
  sequenceOf,
  shareIdOf,
} from '../../persistence/state/index.ts';
import { isExpired } from '../../properties/index.ts';
import { type Outgoing, PublishEncoder, type PublishEncoderOptions } from './publish-encoder.ts';

export interface SessionSenderOptions extends PublishEncoderOptions {
  stream: Duplex;
  /** Whether the session is persistent, so that its changes are journalled. */
  isPersistent: boolean;
  /**
   * Set for a session in memory whose client also has a stored one, which queues the same messages for its next connection. Selects those of
   * QoS 1 and 2 that are sent now too.
   */
  takes?: ((topic: string, qos: Qos) => boolean) | undefined;
  store: BrokerStore;
  inflightMessagesMax: number;
  drainTimeoutMs: number;
  onDelivered: () => void;
  onUnsendable: (error: unknown) => void;
  onSlow: (error: LatticeError) => void;
}

/** An empty set shared by all senders; never add to it. */
const NO_DELIVERIES = new Set<Delivery>();
const NO_NOTICES: readonly Message[] = [];
const NOTICES_MAX = 100;
const PUBLISH_QOS_0 = 0x30;
const PUBLISH_QOS_1 = 0x32;

/**
 * Sends a session's messages to its client in order: first those in flight at the last disconnect, then the queue. Pauses while
 * the socket or the in-flight window is full, without blocking other clients.
 *
 * With an empty queue, a clean session's message is written immediately and only its packet id is tracked.
 */
export class SessionSender {
  readonly session: Session;
  readonly isPersistent: boolean;
  readonly #options: SessionSenderOptions;
  readonly #onDrain = (): void => this.#drained();
  /** In flight at the last disconnect, to be resent (MQTT 3.1.1, 4.4). */
  #toResend = NO_DELIVERIES;
  readonly #encoder: PublishEncoder;
  #notices: Message[] | undefined;
  #pauses = 0;
  #isRunning = false;
  #drainTimer: Timer | undefined;
  #ackCount = 0;

  constructor(options: SessionSenderOptions) {
    this.#options = options;
    this.session = options.session;
    this.isPersistent = options.isPersistent;
    this.#encoder = new PublishEncoder(options);
  }

  /** Call after CONNACK is sent. */
  start(): void {
    if (this.#isRunning) return;
    this.#isRunning = true;
    if (this.session.queue.inflight.size > 0) this.#toResend = new Set(this.session.queue.inflight);
    this.wake();
  }

  /** Resends in-flight messages that migrated with the session. */
  resume(deliveries: readonly Delivery[]): void {
    if (this.#isRunning) this.#toResend = new Set([...this.#toResend, ...deliveries]);
  }

  /** Queues messages until the returned function is called. */
  pause(): () => void {
    this.#pauses += 1;
    return () => {
      this.#pauses -= 1;
      this.wake();
    };
  }

  /** Call on disconnect. In-flight and queued messages stay in the session. */
  stop(): void {
    this.#isRunning = false;
    this.#drainTimer?.cancel();
    this.#options.outbox.offDrained(this.#onDrain);
    this.#toResend.clear();
    this.session.queue.dropVolatile();
  }

  /**
   * Sends or queues a message that was not already queued by applying its journal record. Returns the number dropped at the queue
   * limit.
   */
  offer(message: Message, topic: string, qos: Qos, sharded: boolean): number {
    if (this.#isExpired(message)) return 0;
    if (qos > 0 && !message.retain && this.#options.takes?.(topic, qos) === false) return 0;
    if (qos < (this.isPersistent ? 1 : 2) && this.#maySendAtOnce(qos)) {
      this.#sendBare(message, topic, qos);
      return 0;
    }
    const delivery = createDelivery(deliveryIdOf(message, sharded), ownMessage(message), topic, qos);
    const dropped = this.session.queue.push(delivery);
    this.wake();
    return dropped;
  }

  sendEarly(message: Message, qos: Qos): number | undefined {
    if (this.#isExpired(message) || !this.#maySendAtOnce(qos)) return undefined;
    return this.#sendBare(message, message.topic, qos) ?? 0;
  }

  /** Like offer(), but keeps the message until acknowledged, because it may have to be reassigned to another member. */
  offerShared(message: Message, share: string, qos: Qos): number {
    const delivery = createDelivery(shareIdOf(sequenceOf(message), share), ownMessage(message), message.topic, qos);
    delivery.share = share;
    const dropped = this.session.queue.push(delivery);
    this.wake();
    return dropped;
  }

  /**
   * Copies the QoS 0 or 1 PUBLISH at [start, end) to a clean session, with a new packet id at `idAt` (0 for QoS 0). If this
   * returns false, the caller must use offer().
   */
  sendPacket(bytes: Buffer, start: number, end: number, idAt: number): boolean {
    if (!this.#encoder.acceptsCopy(bytes[start] as number, end - start)) return false;
    if (!this.#maySendAtOnce(idAt === 0 ? 0 : 1) || this.#options.takes !== undefined) return false;
    const { outbox } = this.#options;
    const at = outbox.reserve(end - start);
    const into = outbox.buffer;
    bytes.copy(into, at, start, end);
    // Rewrite the first byte, to clear the broker's internal MQTT5_MARK bit and the publisher's DUP flag [MQTT-3.3.1-3].
    into[at] = idAt > 0 ? PUBLISH_QOS_1 : PUBLISH_QOS_0;
    if (idAt > 0) {
      const packetId = this.#takeBarePacketId();
      into[at + idAt - start] = packetId >> 8;
      into[at + idAt - start + 1] = packetId & 0xff;
    }
    this.#options.onDelivered();
    return true;
  }

  notify(message: Message): void {
    this.#notices = [...(this.#notices ?? []).slice(-NOTICES_MAX), message];
    this.wake();
  }

  wake(): void {
    const { queue } = this.session;
    while (this.#isRunning && this.#pauses === 0 && !this.isBlocked()) {
      for (const notice of this.#notices ?? NO_NOTICES) this.#sendBare(notice, notice.topic, 0);
      this.#notices = undefined;
      if (this.#toResend.size > 0) {
        if (this.#resendNext()) continue;
        return;
      }
      const next = queue.peek();
      if (next === undefined) return;
      if (this.#isExpired(next.message)) {
        queue.take();
        if (this.isPersistent && next.qos > 0) this.#options.store.acknowledged(this.session.clientId, next.id);
        continue;
      }
      if (next.qos === 0) {
        queue.take();
        this.#send(next, undefined, false);
        continue;
      }
      if (queue.inflightSize >= this.#options.inflightMessagesMax) return;
      if (next.qos === 1 && !this.isPersistent && next.share === undefined) {
        queue.take();
        this.#send(next, this.#takeBarePacketId(), false);
        continue;
      }
      const messageId = this.session.takeMessageId();
      queue.take(messageId);
      if (next.qos === 2 && this.isPersistent) this.#sendOnce(next, messageId);
      else this.#send(next, messageId, false);
    }
  }

  /** Handles PUBACK or PUBCOMP. */
  acknowledge(messageId: number): void {
    this.#ackCount += 1;
    this.#complete(messageId);
    if (this.session.queue.waiting > 0 || this.#toResend.size > 0) this.wake();
  }

  /** Whether the socket is full. If so, starts the drain timeout and resumes sending when it drains. */
  isBlocked(): boolean {
    const { stream, outbox } = this.#options;
    if (stream.destroyed || stream.writableEnded) return true;
    if (!outbox.isBlocked) return false;
    if (this.#drainTimer === undefined) {
      outbox.onceDrained(this.#onDrain);
      this.#watchDrain();
    }
    return true;
  }

  /**
   * Starts the timeout for a full socket. Any progress restarts it: disconnecting a slow client would only resend the same
   * messages forever.
   */
  #watchDrain(): void {
    const { stream, outbox, clock, drainTimeoutMs, onSlow } = this.#options;
    const { sentBytes } = outbox;
    const ackCount = this.#ackCount;
    this.#drainTimer = clock.setTimer(drainTimeoutMs, () => {
      if (outbox.sentBytes !== sentBytes || this.#ackCount !== ackCount) {
        this.#watchDrain();
        return;
      }
      const { clientId } = this.session;
      onSlow(
        new LatticeError(
          'CLIENT_SLOW',
          `"${clientIdOf(clientId)}" read nothing for ${drainTimeoutMs} ms (limits.drainTimeoutMs).`,
        ),
      );
      stream.destroy();
    });
  }

  #maySendAtOnce(qos: Qos): boolean {
    const { queue } = this.session;
    if (!this.#isRunning || this.#pauses > 0 || queue.waiting > 0 || this.#toResend.size > 0) return false;
    if (qos > 0 && queue.inflightSize >= this.#options.inflightMessagesMax) return false;
    return !this.isBlocked();
  }

  #sendBare(message: Message, topic: string, qos: Qos): number | undefined {
    const packetId = qos === 0 ? undefined : this.#takeBarePacketId();
    if (!this.#write({ message, topic, qos, share: undefined }, packetId, false) && packetId !== undefined)
      this.#complete(packetId);
    return packetId;
  }

  #takeBarePacketId(): number {
    const packetId = this.session.takeMessageId();
    this.session.queue.addBareId(packetId);
    return packetId;
  }

  /** Sends a QoS 2 message after persisting its packet id, so that it is delivered exactly once even if the broker then crashes. */
  #sendOnce(delivery: Delivery, messageId: number): void {
    const { clientId } = this.session;
    this.#options.store.commitWith(
      { kind: 'sent', clientId, id: delivery.id, messageId },
      () => {
        if (this.#isRunning && delivery.messageId === messageId) this.#send(delivery, messageId, false);
        // If the message was discarded instead of sent, its in-flight slot is free, so send the next one.
        if (!this.session.queue.isInflight(messageId)) this.wake();
      },
      // The journal write failed. Close the socket, so that the client reconnects and gets the message then.
      (error) => this.#options.stream.destroy(error as Error),
    );
  }

  #isExpired({ properties }: Message): boolean {
    return properties !== undefined && isExpired(properties, this.#options.clock.wallMs());
  }

  /** Resends one in-flight message. False if the window is full: Receive Maximum may be smaller than on the last connection. */
  #resendNext(): boolean {
    const { queue } = this.session;
    const delivery = this.#toResend.values().next().value as Delivery;
    const isFull = queue.inflightSize - this.#toResend.size >= this.#options.inflightMessagesMax;
    if (isFull && delivery.phase !== 'released') return false;
    this.#toResend.delete(delivery);
    if (!queue.inflight.has(delivery)) return true;
    if (delivery.messageId === undefined) queue.assignPacketId(delivery, this.session.takeMessageId());
    if (delivery.phase === 'released') {
      this.#options.outbox.write(generate({ cmd: 'pubrel', messageId: delivery.messageId as number }));
    } else {
      this.#send(delivery, delivery.messageId, true);
    }
    return true;
  }

  #send(delivery: Delivery, packetId: number | undefined, dup: boolean): void {
    // Check the ACL again, because it may have changed since the message was queued.
    const { topic, payload } = delivery.message;
    const isSent = this.session.mayRead(topic, payload) && this.#write(delivery, packetId, dup);
    // Discard an unsendable message, so that it does not block the rest.
    if (!isSent && packetId !== undefined) this.#complete(packetId);
  }

  /** False for a message that MQTT cannot carry, or that exceeds the client's Maximum Packet Size [MQTT-3.1.2-25]. */
  #write(outgoing: Outgoing, packetId: number | undefined, dup: boolean): boolean {
    const { onDelivered, onUnsendable } = this.#options;
    try {
      this.#encoder.write(outgoing, packetId, dup);
    } catch (error) {
      onUnsendable(error);
      return false;
    }
    onDelivered();
    return true;
  }

  #complete(packetId: number): void {
    const { queue, clientId } = this.session;
    if (queue.removeBareId(packetId)) return;
    const delivery = queue.acknowledge(packetId);
    if (delivery === undefined) return;
    this.#toResend.delete(delivery);
    if (this.isPersistent) this.#options.store.acknowledged(clientId, delivery.id);
  }

  #drained(): void {
    this.#drainTimer?.cancel();
    this.#drainTimer = undefined;
    this.wake();
  }
}

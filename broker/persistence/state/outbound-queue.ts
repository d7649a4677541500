import { ADOPTED, adoptInto } from './adoption.ts';
import { Deque } from './deque.ts';
import { type Delivery, type DeliveryId, identityOf } from './message.ts';
import { PacketIdSet } from './packet-id-set.ts';

export interface QueueLimits {
  messagesMax: number;
  bytesMax: number;
}

const BACKED_UP_PART = 0.25;
/** Shared by queues that never had a delivery in flight, as for most sensors. Never add to these. */
const NONE_IN_FLIGHT = new Set<Delivery>();
const NO_PACKET_IDS = new Map<number, Delivery>();

/**
 * A session's outgoing messages: in flight in send order, then queued in arrival order.
 *
 * QoS 0 has a separate queue, so that it is dropped first at the limit; reads merge both by arrival. In-flight messages are never
 * dropped. Those that will never be resent are tracked by packet id only ("bare").
 */
export class OutboundQueue {
  readonly #bounds: QueueLimits;
  readonly #volatile = new Deque<Delivery>();
  readonly #durable = new Deque<Delivery>();
  #inflight = NONE_IN_FLIGHT;
  #byPacketId = NO_PACKET_IDS;
  readonly #bare = new PacketIdSet();
  /** Whether two deliveries ever shared a packet id, which only Aedes's persistence interface can cause. */
  #hasShared = false;
  /** Counts the migrated deliveries held here, by deduplication id. */
  #migrated: Map<string, number> | undefined;
  #order = 0;
  #bytes = 0;
  #dropped = 0;
  #taken = 0;

  constructor(bounds: QueueLimits) {
    this.#bounds = bounds;
  }

  /** Includes in-flight messages. */
  get size(): number {
    return this.waiting + this.inflightSize;
  }

  /** Excludes in-flight messages. */
  get waiting(): number {
    return this.#volatile.size + this.#durable.size;
  }

  /** Queued topic and payload bytes, excluding in-flight messages. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Dropped at the limit since the session was created or loaded. */
  get dropped(): number {
    return this.#dropped;
  }

  /** Whether a quarter of either limit is in use. */
  get isBackedUp(): boolean {
    const { messagesMax, bytesMax } = this.#bounds;
    return this.waiting > messagesMax * BACKED_UP_PART || this.#bytes > bytesMax * BACKED_UP_PART;
  }

  /** The total dequeued for sending, as a multiple of the queue's capacity. */
  get taken(): number {
    return this.#taken;
  }

  /** In-flight deliveries in send order, excluding those tracked only by packet id. */
  get inflight(): ReadonlySet<Delivery> {
    return this.#inflight;
  }

  get inflightSize(): number {
    return this.#inflight.size + this.#bare.size;
  }

  isInflight(packetId: number): boolean {
    return this.#byPacketId.has(packetId) || this.#bare.has(packetId);
  }

  /** Whether an acknowledgement matches its message's QoS and phase. An unknown packet id is harmless. */
  expects(kind: 'puback' | 'pubrec' | 'pubcomp', packetId: number): boolean {
    if (this.#bare.has(packetId)) return kind === 'puback';
    const delivery = this.#byPacketId.get(packetId);
    if (delivery === undefined) return true;
    return kind === 'pubcomp' ? delivery.phase === 'released' : delivery.qos === (kind === 'puback' ? 1 : 2);
  }

  /** Whether the same message came with a migration, and is still queued or in flight. */
  hasMigrated(delivery: Delivery): boolean {
    return this.#migrated?.has(identityOf(delivery)) === true;
  }

  #countMigrated({ identity }: Delivery, change: 1 | -1): void {
    if (identity === undefined) return;
    this.#migrated ??= new Map();
    const count = (this.#migrated.get(identity) ?? 0) + change;
    if (count > 0) this.#migrated.set(identity, count);
    else this.#migrated.delete(identity);
    if (this.#migrated.size === 0) this.#migrated = undefined;
  }

  /** Returns the number dropped at the limit. */
  push(delivery: Delivery): number {
    delivery.order = this.#order++;
    this.#countMigrated(delivery, 1);
    (delivery.qos === 0 ? this.#volatile : this.#durable).push(delivery);
    this.#bytes += delivery.bytes;
    return this.#dropOverLimit();
  }

  /** Inserts migrated deliveries (see adoption.ts). Returns the number dropped at the limit. */
  adopt(deliveries: readonly Delivery[]): number {
    for (const { bytes } of deliveries) this.#bytes += bytes;
    for (const delivery of deliveries) this.#countMigrated(delivery, 1);
    adoptInto(this.#durable, deliveries);
    return this.#dropOverLimit();
  }

  /** Restores a migrated delivery from a checkpoint, so that later migrated ones follow it. */
  restoreAdopted(delivery: Delivery): number {
    delivery.order = ADOPTED;
    this.#countMigrated(delivery, 1);
    this.#durable.push(delivery);
    this.#bytes += delivery.bytes;
    return this.#dropOverLimit();
  }

  #dropOverLimit(): number {
    let dropped = 0;
    while (this.waiting > this.#bounds.messagesMax || (this.#bytes > this.#bounds.bytesMax && this.waiting > 1)) {
      const oldest = this.#volatile.shift() ?? this.#durable.shift();
      if (oldest === undefined) break;
      this.#bytes -= oldest.bytes;
      this.#countMigrated(oldest, -1);
      dropped += 1;
    }
    this.#dropped += dropped;
    return dropped;
  }

  peek(): Delivery | undefined {
    const volatile = this.#volatile.peek();
    const durable = this.#durable.peek();
    if (volatile === undefined) return durable;
    return durable === undefined || volatile.order < durable.order ? volatile : durable;
  }

  /** Dequeues the next delivery. With a packet id, it becomes in flight. */
  take(messageId?: number): Delivery | undefined {
    const next = this.peek();
    if (next === undefined) return undefined;
    (next.qos === 0 ? this.#volatile : this.#durable).shift();
    this.#bytes -= next.bytes;
    this.#taken += Math.max(1 / this.#bounds.messagesMax, next.bytes / this.#bounds.bytesMax);
    if (messageId !== undefined) this.#markInflight(next, messageId);
    else this.#countMigrated(next, -1);
    return next;
  }

  /** Marks a packet id as in flight, for a message that will never be resent. */
  addBareId(packetId: number): void {
    this.#bare.add(packetId);
  }

  /** Removes an in-flight packet id added by addBareId. False if there is none. */
  removeBareId(packetId: number): boolean {
    return this.#bare.delete(packetId);
  }

  assignPacketId(delivery: Delivery, packetId: number): void {
    if (this.#byPacketId === NO_PACKET_IDS) this.#byPacketId = new Map();
    const before = delivery.messageId;
    delivery.messageId = packetId;
    if (before !== undefined && before !== packetId) this.#reindex(before);
    if (this.#byPacketId.has(packetId)) {
      this.#hasShared = true;
      this.#reindex(packetId);
    } else {
      this.#byPacketId.set(packetId, delivery);
    }
  }

  /** Marks the matching delivery as sent, whether it is queued or already in flight. */
  markSent(fits: (delivery: Delivery) => boolean, messageId: number | undefined): Delivery | undefined {
    const flying = [...this.#inflight].find(fits);
    if (flying !== undefined) {
      if (messageId !== undefined) this.assignPacketId(flying, messageId);
      return flying;
    }
    const queued = this.#durable.take(fits);
    if (queued === undefined) return undefined;
    this.#bytes -= queued.bytes;
    this.#markInflight(queued, messageId);
    return queued;
  }

  /** Handles PUBREC. */
  release(messageId: number): Delivery | undefined {
    const delivery = this.#byPacketId.get(messageId);
    if (delivery !== undefined) delivery.phase = 'released';
    return delivery;
  }

  /** Handles PUBACK or PUBCOMP. */
  acknowledge(messageId: number): Delivery | undefined {
    const delivery = this.#byPacketId.get(messageId);
    if (delivery !== undefined) this.#complete(delivery);
    return delivery;
  }

  /** Removes an in-flight or queued delivery, as when replaying an acknowledgement. */
  remove(id: DeliveryId): void {
    for (const flying of this.#inflight) {
      if (flying.id !== id) continue;
      this.#complete(flying);
      return;
    }
    const queued = this.#durable.take((delivery) => delivery.id === id);
    if (queued === undefined) return;
    this.#bytes -= queued.bytes;
    this.#countMigrated(queued, -1);
  }

  /** Removes and returns the matching deliveries that are not in flight. */
  removeQueued(fits: (delivery: Delivery) => boolean): Delivery[] {
    return [this.#volatile, this.#durable].flatMap((queue) => {
      const { gone = [], kept = [] } = Object.groupBy(queue, (delivery) => (fits(delivery) ? 'gone' : 'kept'));
      if (gone.length > 0) queue.replace(0, queue.size, kept);
      for (const delivery of gone) {
        this.#bytes -= delivery.bytes;
        this.#countMigrated(delivery, -1);
      }
      return gone;
    });
  }

  /** Discards the queued QoS 0 messages, which are not kept for an offline client. */
  dropVolatile(): void {
    for (let gone = this.#volatile.shift(); gone !== undefined; gone = this.#volatile.shift())
      this.#bytes -= gone.bytes;
  }

  /** In flight first, then queued, excluding QoS 0. */
  *deliveries(): Generator<Delivery> {
    yield* this.#inflight;
    yield* this.#durable;
  }

  #markInflight(delivery: Delivery, packetId: number | undefined): void {
    delivery.phase = 'sent';
    if (this.#inflight === NONE_IN_FLIGHT) this.#inflight = new Set();
    this.#inflight.add(delivery);
    if (packetId !== undefined) this.assignPacketId(delivery, packetId);
  }

  #complete(delivery: Delivery): void {
    this.#inflight.delete(delivery);
    this.#countMigrated(delivery, -1);
    if (delivery.messageId !== undefined) this.#reindex(delivery.messageId);
  }

  /** Re-indexes a packet id to the first in-flight delivery that has it. */
  #reindex(packetId: number): void {
    this.#byPacketId.delete(packetId);
    if (!this.#hasShared) return;
    const first = [...this.#inflight].find((flying) => flying.messageId === packetId);
    if (first !== undefined) this.#byPacketId.set(packetId, first);
  }
}

import type { Clock } from '../../../core/base/time/index.ts';
import type { Counters } from '../../counters.ts';
import type { FeedRecorder, InputRules, PromptSync } from '../../feed/index.ts';
import type { BrokerStore } from '../../persistence/journal/index.ts';
import {
  lesserQos,
  type Message,
  MQTT5_MARK,
  NO_SHARD,
  type PublishRecord,
  type Qos,
  type Session,
  type VolatileMessage,
  volatileMessage,
} from '../../persistence/state/index.ts';
import {
  type CleanReceiver,
  type Connection,
  type DeviceObserver,
  disconnectFor,
  type HeldConnections,
  type MessageRouter,
} from '../server/index.ts';
import type { ShareRouter } from '../shared-subscriptions/index.ts';
import type { StrictStream } from '../validation/index.ts';
import { EarlyDelivery, type EarlySends } from './early-delivery.ts';
import { FastPathConnection } from './fast-path-connection.ts';
import { type Content, contentOf, PacketBatch } from './packet-batch.ts';
import { type Route, RouteTable } from './route-table.ts';
import { type SyncDelays, SyncPacer } from './sync-pacer.ts';

export interface FastPathOptions {
  /** The broker's command topic. The broker handles it itself, so it takes the slow path. */
  commandTopic: string;
  store: BrokerStore;
  messageRouter: MessageRouter;
  counters: Counters;
  clock: Clock;
  shares: ShareRouter<Session>;
  /** Called for each QoS 0 message that another broker may want. */
  onVolatile: (message: VolatileMessage) => void;
  isWantedElsewhere: (topic: string) => boolean;
  /** Whether a QoS 0 message must go through the journal, and so the slow path, to stay behind an earlier one on its topic. */
  mustFollow: (topic: string) => boolean;
  /** Called with the position of each batch that another broker may want. */
  onWanted: (position: number) => void;
  /** Called for a batch's topics that are not ingested. */
  onUnfed: (topic: string, position: number) => void;
  /** Called when a batch's write fails. */
  onRefused: (error: unknown) => void;
  /** Delay between a failed write and disconnecting its publishers. */
  holdMs: number;
  held: HeldConnections;
  recorder: FeedRecorder;
  inputs: InputRules;
  observer: DeviceObserver;
  /** How long readings may wait to share a sync. */
  delaysMs: SyncDelays;
  promptSync: PromptSync;
  /** Whether a reachable broker has a subscriber, which gets a message only after its sync here. */
  isAwaitedElsewhere: (topic: string) => boolean;
  /** Called with a small batch's `$readings` messages just before its write, if all earlier records have taken effect. */
  onStream: (messages: { topic: string; payload: Buffer }[]) => void;
}

/** Reading pauses at this many unsynced bytes and resumes at half. */
const PENDING_BYTES_MAX = 8 * 1_024 * 1_024;
/** Limit on pooled batches, about 100 KiB each. Large payloads fill many during one sync. */
const SPARE_BATCHES_MAX = 32;
/**
 * How many slow-path messages may wait for a group commit, and how large each may be. Each one can close the open batch early, and too many
 * waiting bytes would pause the publisher's connection.
 */
const DEFERRED = { writesMax: 64, payloadBytesMax: 4_096 };
/** The `$readings` messages of a batch wait for the shared sync unless it has this many messages, which means a backlog. */
const STREAM_BACKLOG = 16;
const NO_SENDS: EarlySends = new Map();
const PUBACK = 0x40;
const PACKET_ID_BYTES = 2;

/**
 * Fast path for non-retained QoS 0 and 1 messages. QoS 1 packets from all connections are copied into one batch while the
 * previous one syncs (group commit). A batch is one journal record; once it is durable, its packets are acknowledged,
 * and delivered unless that was done while they waited. Each socket is written once per event loop turn.
 */
export class FastPath {
  readonly commandTopic: string;
  readonly routes: RouteTable;
  readonly recorder: FeedRecorder;
  readonly inputs: InputRules;
  readonly observer: DeviceObserver;
  readonly clock: Clock;
  readonly #options: FastPathOptions;
  #batch = new PacketBatch();
  readonly #spare: PacketBatch[] = [];
  #isScheduled = false;
  readonly #pacer: SyncPacer;
  readonly #early: EarlyDelivery;
  /** The writes that precede the open batch and wait for the same sync. */
  readonly #deferred: (() => void)[] = [];
  #syncing = 0;
  /** Connections paused until the disk catches up. */
  readonly #waiting = new Set<FastPathConnection>();
  #isResumeScheduled = false;

  constructor(options: FastPathOptions) {
    this.#options = options;
    this.commandTopic = options.commandTopic;
    this.routes = new RouteTable(options.messageRouter, (topic) => options.recorder.shardOf(topic));
    this.recorder = options.recorder;
    this.inputs = options.inputs;
    options.inputs.listeners.push(() => this.routes.clear());
    this.observer = options.observer;
    this.clock = options.clock;
    this.#pacer = new SyncPacer(options.clock, options.delaysMs, () => this.#seal());
    this.#early = new EarlyDelivery(options);
    options.store.beforeAppend = () => this.#seal();
  }

  /** Topics with shared subscriptions need the slow path. */
  isShared(topic: string): boolean {
    return this.#options.shares.isShared(topic);
  }

  openFastPath(connection: Connection, stream: StrictStream): FastPathConnection {
    const handler = new FastPathConnection(this, connection, stream);
    stream.useInterceptor(handler);
    return handler;
  }

  /** Batches the QoS 1 PUBLISH at [start, end), with its packet id at `idAt`. False if it is too large for a batch. */
  takeDurable(
    handler: FastPathConnection,
    route: Route,
    bytes: Uint8Array,
    start: number,
    end: number,
    idAt: number,
  ): boolean {
    if (!this.#batch.hasRoomFor(end - start)) {
      this.#seal();
      if (!this.#batch.hasRoomFor(end - start)) return false;
    }
    if (handler.connection.mqtt5 !== undefined) bytes[start]! |= MQTT5_MARK;
    this.#batch.add(handler, route, bytes, start, end, idAt);
    // A gateway does not wait for the PUBACKs of the readings stream, and its other messages need not stay behind it.
    const { isStream, shard } = route;
    if (!isStream) handler.connection.pendingPublishes += 1;
    const index = this.#batch.count - 1;
    const mayWait = (isStream ? index < STREAM_BACKLOG : shard !== NO_SHARD) && this.#options.store.isWritable;
    if (this.#pacer.add(handler.connection, mayWait, !isStream)) {
      if (this.#isAwaited(route.topic, shard)) this.#options.promptSync.request();
      this.#sendEarly(handler, route, bytes.subarray(start, end), idAt - start);
      return true;
    }
    // A stream message has already waited for its reading's sync, so it skips this one too, unless it would overtake another message.
    if (mayWait && isStream && (index === 0 || this.#batch.early[index - 1] !== undefined))
      this.#sendEarly(handler, route, bytes.subarray(start, end), idAt - start);
    if (!this.#isScheduled) {
      this.#isScheduled = true;
      setImmediate(() => this.#turnDone());
    }
    return true;
  }

  /** Delivers the packet that was just added to the batch. */
  #sendEarly(handler: FastPathConnection, route: Route, bytes: Uint8Array, idAt: number): void {
    this.routes.refresh(route);
    const index = this.#batch.count - 1;
    // Skip early delivery if the topic has no subscribers, unless a record is still syncing: that record may add a subscriber.
    if (route.clean.length === 0 && !route.hasPersistent && this.#options.store.queue.isIdle) {
      // Count it as delivered, or a client that subscribes before the sync would get it after newer messages.
      this.#batch.early[index] = NO_SENDS;
      return;
    }
    const packet = Buffer.from(bytes);
    const content = contentOf(packet, 0, idAt + PACKET_ID_BYTES, packet.length, handler.receivedMs);
    this.#batch.early[index] = this.#early.send(messageAt(-1, 0, route.topic, content, 1), index);
  }

  /** Whether messages are waiting for a shared sync that this payload could join. */
  mayJoin(payload: Buffer): boolean {
    return !this.#pacer.isUrgent && this.#batch.count + this.#deferred.length > 0 && this.#hasRoomFor(payload);
  }

  #hasRoomFor(payload: Buffer): boolean {
    const { store } = this.#options;
    return this.#deferred.length < DEFERRED.writesMax && payload.length <= DEFERRED.payloadBytesMax && store.isWritable;
  }

  /** Whether a gateway or a subscriber on another broker is waiting for the message's sync. */
  #isAwaited(topic: string, shard: number): boolean {
    return this.recorder.isAwaited(shard) || this.#options.isAwaitedElsewhere(topic);
  }

  /**
   * Delivers a slow-path QoS 0 or 1 message now, and journals it with the next group commit. Returns false, having done neither, if the
   * message cannot wait; the caller must then commit it.
   */
  defer(
    connection: Connection,
    record: PublishRecord,
    onCommitted: () => void,
    onFailed: (error: unknown) => void,
  ): boolean {
    const { topic, payload, qos, retain, properties, clientId: publisher } = record;
    if (!this.#pacer.add(connection, this.#hasRoomFor(payload), qos > 0)) return false;
    if (qos === 0 && record.receipt !== undefined) this.#pacer.limitForQos0();
    const { shares, promptSync } = this.#options;
    const hasMember = record.shares?.some(({ filter }) => shares.hasConnected(filter, topic, {}));
    if (hasMember || this.#isAwaited(topic, record.receipt?.shard ?? NO_SHARD)) promptSync.request();
    const marks = retain ? { retained: retain } : undefined;
    const early = [
      this.#early.send({ ...volatileMessage(topic, payload, { properties, publisher, marks }), qos, isView: true }),
    ];
    const fail = (error: unknown): void => {
      this.#early.abort(early);
      onFailed(error);
    };
    this.#closeBatch();
    this.#deferred.push(() =>
      this.#options.store.commitWith(record, onCommitted, fail, (...done) => this.#early.settle(early, ...done)),
    );
    return true;
  }

  /** Routes the QoS 0 PUBLISH at [start, end). False if it needs the slow path. */
  routeVolatile(
    handler: FastPathConnection,
    route: Route,
    bytes: Uint8Array,
    start: number,
    end: number,
    topicEnd: number,
  ): boolean {
    if (this.#options.mustFollow(route.topic)) return false;
    const { counters, messageRouter, onVolatile, isWantedElsewhere } = this.#options;
    counters.published += 1;
    this.routes.refresh(route);
    if (handler.connection.mqtt5 !== undefined) bytes[start]! |= MQTT5_MARK;
    let message: Message | undefined;
    const buffer = bytes as Buffer;
    if (route.shard !== NO_SHARD)
      this.recorder.recordPacket(buffer, start, end, route.shard, handler.receiptContext(route.shard));
    for (const receiver of route.clean) {
      if (receiver.takesCopy && receiver.sender.sendPacket(buffer, start, end, 0)) continue;
      message ??= messageAt(-1, 0, route.topic, contentOf(buffer, start, topicEnd, end, handler.receivedMs), 0);
      this.#offer(receiver, message);
    }
    const isWanted = isWantedElsewhere(route.topic);
    if (!route.hasPersistent && !isWanted) return true;
    message ??= messageAt(-1, 0, route.topic, contentOf(buffer, start, topicEnd, end, handler.receivedMs), 0);
    if (route.hasPersistent) messageRouter.routeVolatileToKept(message);
    if (isWanted) onVolatile(volatileMessage(route.topic, Buffer.from(message.payload as Buffer), message));
    return true;
  }

  /** Finishes copying packets out of the socket's read buffer. Call before that buffer is reused. */
  chunkDone(): void {
    this.#batch.detach();
    this.recorder.detach();
  }

  /** Whether to keep reading from a connection. If false, it is resumed later, unless it is being disconnected. */
  mayKeepReading(handler: FastPathConnection): boolean {
    if (handler.isHeld) return false;
    if (handler.hasPublished && handler.connection.sender?.isBlocked() === true) {
      handler.stream.outbox.onceDrained(() => handler.stream.resumeReading());
      return false;
    }
    const isSaturated = this.#options.store.queue.pendingBytes >= PENDING_BYTES_MAX;
    if (isSaturated && (handler.connection.pendingPublishes > 0 || handler.hasJournalled)) {
      this.#waiting.add(handler);
      this.#scheduleResume();
      return false;
    }
    return true;
  }

  /** Resumes paused connections after the pending writes finish, including those of the slow path. */
  #scheduleResume(): void {
    if (this.#isResumeScheduled) return;
    this.#isResumeScheduled = true;
    this.#options.store.queue.after(() => {
      this.#isResumeScheduled = false;
      this.#resumeReading();
      if (this.#waiting.size > 0) this.#scheduleResume();
    });
  }

  #turnDone(): void {
    this.#isScheduled = false;
    // Keep filling the next batch during an fsync: writing it early would not acknowledge it sooner.
    if (this.#syncing === 0 && this.#pacer.isUrgent) this.#seal();
  }

  #seal(): void {
    this.#early.flush();
    this.#closeBatch();
    if (this.#deferred.length > 0 || this.#pacer.isUrgent) this.#pacer.sealed();
    for (const write of this.#deferred.splice(0)) write();
  }

  #closeBatch(): void {
    const batch = this.#batch;
    if (batch.count === 0) return;
    batch.detach();
    this.#batch = this.#spare.pop() ?? new PacketBatch();
    this.#deferred.push(() => this.#write(batch));
  }

  #write(batch: PacketBatch): void {
    this.#syncing += 1;
    const { store, clock } = this.#options;
    const record = batch.seal(Math.floor(clock.wallMs()));
    if (batch.count <= STREAM_BACKLOG && store.queue.isIdle && store.isWritable) this.#announceStream(batch);
    store.commitPackets(
      record,
      (position) => this.#committed(batch, position),
      (error) => this.#failed(batch, error),
    );
  }

  #announceStream(batch: PacketBatch): void {
    const messages = [];
    for (let index = 0; index < batch.count; index++) {
      const { isStream, topic } = batch.routes[index] as Route;
      if (isStream) messages.push({ topic, ...batch.contentOf(index) });
    }
    if (messages.length > 0 && messages.every(({ properties }) => properties === undefined))
      this.#options.onStream(messages);
  }

  #committed(batch: PacketBatch, position: number): void {
    const { store, messageRouter, counters, isWantedElsewhere, onWanted, onUnfed, held } = this.#options;
    let hasPersistent = false;
    let isWanted = false;
    for (let index = 0; index < batch.count; index++) {
      const route = batch.routes[index] as Route;
      if (route === batch.routes[index - 1]) continue;
      if (route.shard === NO_SHARD) onUnfed(route.topic, position);
      this.routes.refresh(route);
      hasPersistent ||= route.hasPersistent;
      isWanted ||= isWantedElsewhere(route.topic);
    }
    if (isWanted) onWanted(position);
    // Without persistent subscribers, skip applying the record: only the state's journal position would change.
    if (hasPersistent) {
      const applied = store.state.apply(position, batch.record());
      if (batch.early.length > 0) this.#early.settle(batch.early, position, applied);
      messageRouter.applied(applied);
    } else {
      store.state.position = position;
      if (store.state.last.isNeeded) this.#noteLast(batch, position);
    }
    for (let index = 0; index < batch.count; index++) {
      if (batch.early[index] !== undefined) continue;
      const { clean } = batch.routes[index] as Route;
      for (const receiver of clean) this.#deliver(receiver, batch, index, position);
    }
    const nowMs = this.clock.monotonicMs();
    for (let index = 0; index < batch.count; index++) {
      const handler = batch.handlers[index] as FastPathConnection;
      if (!(batch.routes[index] as Route).isStream) handler.connection.pendingPublishes -= 1;
      acknowledge(handler, batch.packetIds[index] as number, nowMs);
      if (handler.connection.isCommandOnly)
        held.resends.noteUnacknowledged(handler.connection, batch.sentAt(index), batch.receivedMs[index] as number);
    }
    counters.published += batch.count;
    this.#done(batch);
  }

  /** Remembers the messages that subscribers got, without applying the record. */
  #noteLast(batch: PacketBatch, position: number): void {
    for (let index = 0; index < batch.count; index++) {
      const route = batch.routes[index] as Route;
      if (route.clean.length === 0 || route === batch.routes[index + 1]) continue;
      const { payload, properties } = batch.contentOf(index);
      const [topic, receivedMs] = [route.topic, batch.stampMs];
      const message = { position, topic, payload, properties, qos: 1, retain: false, receivedMs } as const;
      this.#options.store.state.last.note(message, route.shard !== NO_SHARD);
    }
  }

  #deliver(receiver: CleanReceiver, batch: PacketBatch, index: number, position: number): void {
    const { sender, qos, takesCopy } = receiver;
    const start = batch.starts[index] as number;
    const idAt = batch.idsAt[index] as number;
    const isSent = qos > 0 && takesCopy && sender.sendPacket(batch.bytes, start, batch.endOf(index), idAt);
    if (isSent) return;
    const { topic } = batch.routes[index] as Route;
    this.#offer(receiver, messageAt(position, index, topic, batch.contentOf(index), 1));
  }

  #offer({ sender, topic, qos, sharded }: CleanReceiver, message: Message): void {
    this.#options.messageRouter.offer(sender, message, topic, lesserQos(message.qos, qos), sharded);
  }

  /**
   * Handles a batch whose journal write failed. Its publishers get no acknowledgement, and are disconnected after `holdMs` unless they are
   * kept connected through the fault (`isCommandOnly`).
   */
  #failed(batch: PacketBatch, error: unknown): void {
    const { counters, clock, holdMs, onRefused, held } = this.#options;
    onRefused(error);
    this.#early.abort(batch.early);
    counters.refused += batch.count;
    this.recorder.noteUnwritten(batch.bytes);
    for (const { connection } of new Set(batch.handlers)) this.observer.journalRefused(connection, error);
    for (const [index, { connection }] of batch.handlers.entries()) {
      const { shard, isStream } = batch.routes[index] as Route;
      if (!isStream) connection.pendingPublishes -= 1;
      held.noteRefused(connection, batch.sentAt(index), shard === NO_SHARD ? undefined : batch.receivedMs[index]);
    }
    const handlers = new Set(batch.handlers.filter(({ connection }) => !connection.isCommandOnly));
    for (const handler of handlers) handler.isHeld = true;
    clock.setTimer(holdMs, () => {
      for (const { connection } of handlers) disconnectFor(connection, error);
    });
    this.#done(batch);
  }

  #done(batch: PacketBatch): void {
    this.#syncing -= 1;
    batch.clear();
    if (this.#spare.length < SPARE_BATCHES_MAX) this.#spare.push(batch);
    if (this.#syncing === 0 && !this.#isScheduled && this.#pacer.isUrgent) this.#seal();
    this.#resumeReading();
  }

  #resumeReading(): void {
    if (this.#waiting.size === 0) return;
    if (this.#options.store.queue.pendingBytes > PENDING_BYTES_MAX / 2) return;
    const waiting = [...this.#waiting];
    this.#waiting.clear();
    for (const handler of waiting) resumeReading(handler);
  }
}

function resumeReading({ isHeld, stream }: FastPathConnection): void {
  if (!isHeld) stream.resumeReading();
}

function acknowledge(handler: FastPathConnection, packetId: number, nowMs: number): void {
  const { outbox } = handler.stream;
  handler.connection.ackedMs = nowMs;
  if (handler.connection.isCommandOnly) return;
  const at = outbox.reserve(2 + PACKET_ID_BYTES);
  const into = outbox.buffer;
  into[at] = PUBACK;
  into[at + 1] = PACKET_ID_BYTES;
  into[at + 2] = packetId >> 8;
  into[at + 3] = packetId & 0xff;
}

function messageAt(
  position: number,
  index: number,
  topic: string,
  { payload, properties }: Content,
  qos: Qos,
): Message {
  return { position, index, topic, payload, qos, retain: false, isView: true, properties };
}

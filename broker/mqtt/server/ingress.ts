import type { Logger } from 'pino';
import type { Identity } from '../../../core/auth/index.ts';
import { codeOf, LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import { type Clock, HLC_COUNTS } from '../../../core/base/time/index.ts';
import {
  deadLetter,
  FEED_REQUEST_TOPIC,
  FEED_RESPONSE_TOPIC,
  FIRST_RECEIVED,
  isMeshName,
  meshTopic,
  parseMeshTopic,
  UNDATED,
} from '../../../core/protocol/index.ts';
import { findingOf } from '../../../core/protocol/wording/problem-text.ts';
import { type AuditNotice, auditNoticeMessage, issuedSinceIn } from '../../../core/site/accounts/index.ts';
import { type BrokerLimits, PACKET_BYTES_MAX } from '../../config/config.ts';
import type { Counters } from '../../counters.ts';
import type { FeedRecorder, FeedRelay, InputRules, IntakeShare, ReplayWindow } from '../../feed/index.ts';
import type { BrokerStore } from '../../persistence/journal/index.ts';
import {
  accountOf,
  clientIdOf,
  encodeRecord,
  fingerprintOf,
  isRetransmission,
  NO_SHARD,
  type PublishRecord,
  type Qos,
  type Receipt,
  type Session,
  type ShareTarget,
  type VolatileMessage,
  volatileMessage,
  type Will,
} from '../../persistence/state/index.ts';
import { appended, type MessageProperties, receivedAt } from '../../properties/index.ts';
import { topicFault } from '../auth/index.ts';
import type { ShareRouter } from '../shared-subscriptions/index.ts';
import { skippedBytes } from '../validation/index.ts';
import type { IncomingPacket } from './aedes-types.ts';
import type { Connection } from './connection.ts';
import type { DeviceObserver } from './device-observer.ts';
import type { HeldConnections } from './held-connections.ts';
import type { MessageRouter } from './message-router.ts';
import { PendingRetained } from './pending-retained.ts';
import { RetainedStamps } from './retained-stamps.ts';

/** A message imported by a bridge, with its local topic. */
export interface BridgedMessage {
  topic: string;
  payload: Buffer;
  qos: Qos;
  retain: boolean;
  /** The brokers that it has passed, if known. */
  path: readonly string[];
  properties?: MessageProperties | undefined;
  replays?: ReplayWindow | undefined;
}

interface OwnOptions {
  qos?: Qos;
  retain?: boolean;
  onRefused?: () => void;
}

export interface IngressOptions {
  brokerId: string;
  site: string;
  store: BrokerStore;
  messageRouter: MessageRouter;
  counters: Counters;
  clock: Clock;
  log: Logger;
  limits: BrokerLimits;
  recorder: FeedRecorder;
  inputs: InputRules;
  feed: FeedRelay;
  held: HeldConnections;
  observer: DeviceObserver;
  shares: ShareRouter<Session>;
  /** Called for each local, non-retained QoS 0 message that another broker may want. */
  onVolatile: (message: VolatileMessage, shares?: readonly ShareTarget[]) => void;
  isWantedElsewhere: (topic: string) => boolean;
  /** Whether a QoS 0 message must go through the journal to stay behind an earlier journalled one on its topic. */
  mustFollow: (topic: string) => boolean;
  /** Called for each authorized publish to this broker's command topic. */
  onCommand: (identity: Identity, payload: Buffer) => void;
  /** Lets messages share the fast path's syncs. */
  sharedSync?: SharedSync | undefined;
}

interface SharedSync {
  mayJoin(payload: Buffer): boolean;
  defer(from: Connection, record: PublishRecord, onCommitted: () => void, onFailed: (error: unknown) => void): boolean;
}

type Done = (error?: Error) => void;

/** Delay between a failed journal write and disconnecting the publisher. */
export const HOLD_MS = 1_000;
/** Refused topics are truncated in reports, because they may be very long. */
const REFUSED_TOPIC_CHARS_MAX = 256;
const REFUSAL_LOG_INTERVAL_MS = 5_000;
/** Topics that describe devices: Home Assistant's discovery, zigbee2mqtt's lists and Homie's attributes. Reading them again is harmless. */
const DESCRIPTION = /\/(?:config|bridge\/(?:devices|groups|info)|\$(?:description|unit|format))$/;

/** Handles client publishes: authorizes, persists, routes, and only then acknowledges. */
export class Ingress {
  readonly retaining = new PendingRetained();
  readonly stamps: RetainedStamps;
  readonly #options: IngressOptions;
  readonly #commandTopic: string;
  #refusalLoggedMs = Number.NEGATIVE_INFINITY;

  constructor(options: IngressOptions) {
    this.#options = options;
    this.stamps = new RetainedStamps(options.clock, options.store.hlc);
    this.#commandTopic = meshTopic(options.site, options.brokerId, 'cmd');
  }

  /** Returns, logs and counts the reason why a publish is refused, if it is. */
  check(connection: Connection, packet: IncomingPacket): LatticeError | undefined {
    const refusal = this.#refusalOf(connection, packet);
    if (refusal !== undefined) this.#refuse(connection, packet, refusal);
    return refusal;
  }

  /** Takes a PUBLISH that passed `check`, or a feed request. Calls `done` once it is durable (unless QoS 0) and routed. */
  take(connection: Connection, packet: IncomingPacket, done: Done): void {
    if (packet.topic === FEED_REQUEST_TOPIC) {
      done(this.#requestFeed(connection, packet));
      return;
    }
    const payload = Buffer.from(packet.payload);
    // Handle a broker command before routing it, because the publisher's identity does not travel with a routed message.
    if (packet.topic === this.#commandTopic) this.#options.onCommand(connection.identity as Identity, payload);
    this.#admit(connection, { ...packet, payload }, false, done);
  }

  /**
   * Handles a QoS 1 or 2 PUBLISH from a client that stays connected while the journal cannot be written. The message counts as refused, and
   * is neither stored nor acknowledged. The caller must have authorized it with `check`.
   */
  takeUnwritten(connection: Connection, given: IncomingPacket): void {
    const packet = { ...given, topic: connection.permissions?.topicFor(given.topic) ?? given.topic };
    const record = this.#recordFrom(connection, packet);
    this.#options.counters.refused += 1;
    charge(connection, packet, record.receipt);
    this.#noteUnwritten(connection, packet, record);
  }

  #noteUnwritten(connection: Connection, packet: IncomingPacket, record: PublishRecord): void {
    const { recorder, held } = this.#options;
    const kind = parseMeshTopic(packet.topic)?.kind;
    if (record.receipt !== undefined) recorder.noteUnwritten(encodeRecord(record));
    if (packet.qos > 0 && !record.will) held.noteRefused(connection, packet, record.receipt?.receivedMs);
    // Deliver availability and health without storing them: gateways subscribe to them, and a later resend is harmless.
    if (held.isActive && (kind === 'availability' || kind === 'health'))
      this.#routeVolatile(volatileMessage(packet.topic, Buffer.from(packet.payload)));
  }

  takeWill(connection: Connection, will: IncomingPacket, stampMs?: number): void {
    const { store, clock } = this.#options;
    const isAllowed = this.check(connection, will) === undefined;
    const properties = receivedAt(will.properties, clock.wallMs());
    if (isAllowed) this.#admit(connection, { ...will, properties, stampMs }, true, () => {});
    // A will that is journalled needs no `willGone` record, because its publish record clears the stored will.
    if (isAllowed && (will.qos > 0 || will.retain)) return;
    store.commit({ kind: 'willGone', clientId: connection.client.id, connection: connection.number }).catch(() => {});
  }

  #requestFeed(connection: Connection, packet: IncomingPacket): LatticeError | undefined {
    const { feed, messageRouter } = this.#options;
    const respond = (payload: Buffer): void => {
      const message = volatileMessage(FEED_RESPONSE_TOPIC, payload);
      if (connection.sender !== undefined) messageRouter.offer(connection.sender, message, message.topic, 0, false);
    };
    try {
      feed.request(connection.identity as Identity, Buffer.from(packet.payload), respond);
      return undefined;
    } catch (error) {
      if (!(error instanceof LatticeError)) throw error;
      this.#refuse(connection, packet, error);
      return error;
    }
  }

  /** Leaves a notice for the audit log of what a user has done at this broker. */
  audit(act: AuditNotice['act'], by: string, details: Record<string, string | number> = {}): void {
    const { site, clock, brokerId: broker } = this.#options;
    const notice = { act, details: { ...details, broker, by, via: 'mqtt', performedMs: Math.round(clock.wallMs()) } };
    const { topic, payload } = auditNoticeMessage(site, notice);
    this.publishOwn(topic, payload, { qos: 1, retain: true });
  }

  #auditAccess({ identity }: Connection, { topic, payload }: IncomingPacket): void {
    const { site, device = '', kind } = parseMeshTopic(topic) ?? {};
    if (site !== this.#options.site || kind !== 'access') return;
    const [by, issuedSince] = [identity?.username ?? '', issuedSinceIn(Buffer.from(payload))];
    if (issuedSince === undefined) this.audit('device.let-in', by, { site, device });
    else this.audit('device.lock-out', by, { site, device, issuedSince });
  }

  #admit(connection: Connection, packet: IncomingPacket, isWill: boolean, done: Done): void {
    packet.topic = connection.permissions?.topicFor(packet.topic) ?? packet.topic;
    if (packet.topic.endsWith('/access')) this.#auditAccess(connection, packet);
    if (packet.qos === 0 && !packet.retain && !this.#mustFollow(connection, packet)) {
      this.#takeVolatile(connection, packet, done);
      return;
    }
    if (packet.qos === 2 && !isWill) this.#takeOnce(connection, packet, done);
    else this.#takeDurable(connection, packet, isWill, done);
  }

  /**
   * Whether a QoS 0 message must go through the journal so as not to overtake an earlier message. That applies if other brokers want
   * it, or if it can share the sync that the earlier message is waiting for.
   */
  #mustFollow({ pendingPublishes }: Connection, { topic, payload }: IncomingPacket): boolean {
    const { mustFollow, isWantedElsewhere, sharedSync } = this.#options;
    return mustFollow(topic) || (pendingPublishes > 0 && (sharedSync?.mayJoin(payload) || isWantedElsewhere(topic)));
  }

  publishOwn(topic: string, payload: Buffer, { qos = 0, retain = false, onRefused }: OwnOptions = {}): void {
    if (qos === 0 && !retain) {
      this.#routeVolatile(volatileMessage(topic, payload));
      return;
    }
    const record = this.#recordOf({ topic, payload, qos, retain }, '');
    if (retain) this.retaining.add(record);
    this.#options.store.commitWith(
      record,
      () => this.retaining.delete(record),
      (error) => {
        this.retaining.delete(record);
        this.noteRefusal(error);
        // Deliver a QoS 0 message without the journal, so that subscribers still get the broker's status when the disk is full.
        if (qos === 0) this.#routeVolatile(volatileMessage(topic, payload));
        onRefused?.();
      },
    );
  }

  /** Publishes the will of a connection that was lost when the previous process died. */
  async publishWill({ clientId, connection, ...will }: Will, stampMs?: number): Promise<void> {
    const properties = receivedAt(will.properties, this.#options.clock.wallMs());
    const record = this.#recordOf({ ...will, properties }, accountOf(clientId));
    await this.#options.store.commit({
      ...record,
      stampMs: stampMs === undefined ? record.stampMs : this.stamps.ofWill(will.topic, stampMs),
      clientId,
      will: true,
      ...(connection !== undefined && { connection }),
    });
  }

  /** Resolves once the message is durable (unless QoS 0) and routed. */
  async takeBridged(clientId: string, message: BridgedMessage): Promise<Receipt | undefined> {
    const { store, counters, recorder, observer } = this.#options;
    const { path, replays, ...packet } = message;
    const refusal = this.#tooLarge(clientId, packet.topic, packet.payload);
    if (refusal) return void observer.publishRefused({ address: '', account: clientId }, refusal, packet.topic);
    return new Promise((resolve, reject) => {
      const route = (receipt: Receipt | undefined): void => {
        counters.published += 1;
        resolve(receipt);
      };
      if (packet.qos > 0 || packet.retain) {
        const record = { ...this.#recordOf(message, clientId), clientId, path: [...path] };
        this.#screenBridged(record, replays);
        const committed = (): void => {
          this.#received(clientId, packet, record.receipt);
          // A broker that is cut off applies the record without a second copy, so the remote broker must keep the message.
          if (store.refusal === undefined) route(record.receipt);
          else reject(store.refusal);
        };
        store.commitWith(record, committed, (error) => {
          store.state.feed.forgetBridged(packet.topic);
          // Pass an unwritten message to alerts and automations only at QoS 0. At a higher QoS, it may be a resend of an old reading.
          if (packet.qos === 0) recorder.noteUnwritten(encodeRecord(record));
          reject(error);
        });
        return;
      }
      const volatile = volatileMessage(packet.topic, packet.payload, { ...packet, marks: { via: clientId, path } });
      const receipt = recorder.record(volatile, clientId);
      if (receipt !== undefined) store.state.feed.noteBridged(packet.topic, packet.payload);
      this.#received(clientId, packet, receipt);
      // Do not overtake earlier messages from the same bridge.
      store.after(() => {
        this.#routeVolatile(volatile);
        route(receipt);
      });
    });
  }

  /** Takes an authorized message from an HTTP request, and resolves once it is durable and routed. */
  async takeUpload(account: string, message: { topic: string; payload: Buffer }, share: IntakeShare): Promise<void> {
    const { store, counters, observer } = this.#options;
    const packet = { ...message, qos: 1, retain: false } as const;
    const record = this.#recordOf(packet, account);
    charge({ share }, packet, record.receipt);
    await store.commit(record).catch((error: unknown) => {
      this.#options.recorder.noteUnwritten(encodeRecord(record));
      throw error;
    });
    counters.published += 1;
    observer.received(packet, account, record.receipt);
  }

  /** Keeps a replayed retained message from counting as a new reading: gateways do not get it again, or get it marked as undated. */
  #screenBridged(record: PublishRecord, replays: ReplayWindow | undefined, messageId?: number): void {
    const { topic, payload, qos, retain, receipt, properties } = record;
    const { store, clock, counters } = this.#options;
    const isLast = receipt !== undefined && store.state.feed.noteBridged(topic, payload);
    if (!retain || replays === undefined) return;
    const [kept] = store.state.retained.matching(topic);
    // A message with a receive time needs no mark, so it never counts as the topic's first.
    const before = isLast ? payload : (kept?.payload ?? (isDated(record) ? Buffer.alloc(0) : undefined));
    const { isInBurst, replay } = replays.take({ topic, payload, qos, messageId }, before, clock.monotonicMs()) ?? {};
    if (isInBurst) replays.prolong(clock, (written) => queueMicrotask(() => store.after(written)));
    if (!replay || receipt === undefined || DESCRIPTION.test(topic)) return;
    counters.replayed += 1;
    if (replay === 'same') receipt.shard = NO_SHARD;
    else record.properties = appended(properties, UNDATED.encode('1'));
  }

  #refusalOf({ identity, permissions }: Connection, { topic, payload }: IncomingPacket): LatticeError | undefined {
    const fault = topicFault(topic);
    if (fault !== undefined) return fault;
    const isAllowed = payload?.length ? permissions?.mayPublish(topic) : permissions?.mayClear(topic);
    if (isAllowed) return this.#tooLarge(identity?.username ?? '', topic, payload);
    return new LatticeError('TOPIC_FORBIDDEN', `"${identity?.username ?? ''}" may not publish to "${topic}".`);
  }

  /** If the payload is the stub of an oversized message, reports that as a problem and returns the error. */
  #tooLarge(account: string, topic: string, payload: Buffer): LatticeError | undefined {
    const bytes = skippedBytes(payload);
    if (bytes === undefined) return undefined;
    const { counters, limits } = this.#options;
    const values = { topic: topic.slice(0, REFUSED_TOPIC_CHARS_MAX), bytes, bytesMax: limits.packetBytesMax };
    const advice =
      bytes > PACKET_BYTES_MAX
        ? ' Make it smaller, or send it elsewhere: broker.limits.packetBytesMax cannot exceed 2 MiB.'
        : ' To accept it, raise broker.limits.packetBytesMax in settings.yaml, and restart.';
    const finding = findingOf('PACKET_TOO_LARGE', { aspect: 'oversized', account }, values, advice);
    counters.refusedClients.note(`oversized/${account}`, finding);
    return new LatticeError('PACKET_TOO_LARGE', finding.reason);
  }

  #refuse({ identity, client, address }: Connection, packet: IncomingPacket, error: LatticeError): void {
    const { brokerId, site, counters, clock, log } = this.#options;
    counters.refused += 1;
    const payload = skippedBytes(packet.payload) ? Buffer.alloc(0) : packet.payload;
    const topic = packet.topic.slice(0, REFUSED_TOPIC_CHARS_MAX);
    log.warn({ code: error.code, username: identity?.username, clientId: client.id, address, topic }, error.message);
    this.#options.observer.publishRefused({ address, account: identity?.username }, error, topic);
    const device = isMeshName(identity?.username ?? '') ? (identity?.username as string) : brokerId;
    const letter = deadLetter({
      code: error.code,
      reason: error.message,
      topic,
      payload,
      atMs: Math.floor(clock.wallMs()),
      by: brokerId,
    });
    this.#routeVolatile(volatileMessage(meshTopic(site, device, 'deadletter'), Buffer.from(JSON.stringify(letter))));
  }

  #takeVolatile(connection: Connection, packet: IncomingPacket, done: Done): void {
    const { topic, payload, properties } = packet;
    const message = volatileMessage(topic, payload, { properties, publisher: connection.client.id });
    this.#options.counters.published += 1;
    const route = (): void => {
      this.#routeVolatile(message);
      done();
    };
    // Append this client's earlier, still batched messages to the journal first, to keep their order.
    if (connection.pendingPublishes > 0) this.#options.store.appendWaiting();
    const receipt = this.#options.recorder.record(message, connection.permissions?.account ?? '');
    charge(connection, packet, receipt);
    this.#received(connection, packet, receipt);
    if (connection.pendingPublishes === 0) {
      route();
      return;
    }
    // Keep the client's publish order [MQTT-4.6.0-6], also relative to later messages.
    connection.pendingPublishes += 1;
    this.#options.store.after(() => {
      connection.pendingPublishes -= 1;
      route();
    });
  }

  #takeDurable(connection: Connection, packet: IncomingPacket, isWill: boolean, done: Done): void {
    const { store, counters, observer, clock, sharedSync, isWantedElsewhere, held } = this.#options;
    const account = connection.identity?.username ?? '';
    const record = this.#recordFrom(connection, packet);
    if (packet.qos === 2 && !isWill && packet.messageId !== undefined) record.messageId = packet.messageId;
    const isScreened = packet.retain && !isWill && connection.replays !== undefined && !isDated(packet);
    if (isScreened) this.#screenBridged(record, connection.replays, packet.messageId);
    if (isWill) {
      record.will = true;
      record.connection = connection.number;
    }
    if (packet.retain) {
      // A will follows the connection's own messages on its topic, also those that are not applied yet.
      const willMs =
        packet.stampMs &&
        this.stamps.ofWill(packet.topic, Math.max(packet.stampMs, connection.birthMs + 1 / HLC_COUNTS));
      record.stampMs = willMs ?? this.stamps.next(connection.claimMs);
      if (packet.topic === willTopicOf(connection)) connection.birthMs = record.stampMs;
    }
    charge(connection, packet, record.receipt);
    const isBirth = isRepeatedBirth(connection, packet) && !this.retaining.earlyTopics().includes(packet.topic);
    connection.pendingPublishes += 1;
    if (packet.retain) this.retaining.add(record);
    const settle = (): void => {
      connection.pendingPublishes -= 1;
      if (isBirth) connection.hasDeferredBirth = false;
      if (packet.retain) this.retaining.delete(record);
    };
    const committed = (): void => {
      settle();
      if (packet.qos > 0) connection.ackedMs = clock.monotonicMs();
      if (connection.isCommandOnly && record.receipt)
        held.resends.noteUnacknowledged(connection, packet, record.receipt.receivedMs);
      counters.published += 1;
      if (isWill) observer.received(packet, account, record.receipt);
      else this.#received(connection, packet, record.receipt);
      done();
    };
    const failed = (error: unknown): void => {
      settle();
      if (isScreened) store.state.feed.forgetBridged(packet.topic);
      if (packet.qos === 0) this.#options.recorder.noteFailed(record, error);
      observer.journalRefused(connection, error, packet.topic);
      this.#noteUnwritten(connection, packet, record);
      this.#hold(packet, error, done);
    };
    if (isBirth) {
      connection.hasDeferredBirth = true;
      store.defer(record, failed, committed);
      return;
    }
    const isReading = (record.receipt?.shard ?? NO_SHARD) !== NO_SHARD;
    const mayWait = isReading ? packet.qos < 2 : packet.qos === 0 && !packet.retain && !isWantedElsewhere(packet.topic);
    // A message that waits for the shared sync is delivered early, and would overtake the birth message.
    if (isWill || !mayWait || connection.hasDeferredBirth || !sharedSync?.defer(connection, record, committed, failed))
      store.commitWith(record, committed, failed);
    else if (packet.retain) this.retaining.noteEarly(record);
  }

  /** `from` is a client's connection, or the account of one of this broker's bridges. */
  #received(from: Connection | string, packet: IncomingPacket, receipt: Receipt | undefined): void {
    const { observer, inputs } = this.#options;
    const account = typeof from === 'string' ? from : (from.identity?.username ?? '');
    observer.received(packet, account, receipt);
    if (receipt || !(typeof from === 'string' || from.permissions?.isDevice || from.permissions?.isBridge)) return;
    if (inputs.isUnread(packet.topic)) inputs.unread.note(account, packet.topic, packet.payload);
  }

  /** QoS 2: the packet id is remembered until PUBREL, to deduplicate retransmissions. */
  #takeOnce(connection: Connection, packet: IncomingPacket, done: Done): void {
    const messageId = packet.messageId as number;
    const session = connection.sender?.session;
    if (session === undefined) {
      done(new LatticeError('UNREACHABLE', `The connection of "${clientIdOf(connection.client.id)}" is closed.`));
      return;
    }
    const taken = session.incoming.get(messageId);
    if (taken !== undefined && isRetransmission(taken, packet)) {
      done();
      return;
    }
    const waiting = session.pendingIncoming.get(messageId);
    if (waiting !== undefined) {
      waiting.push(done);
      return;
    }
    const { limits } = this.#options;
    const limit =
      connection.mqtt5 && limits.receiveMaximum < limits.inflightInboundMax ? 'receiveMaximum' : 'inflightInboundMax';
    if (session.incoming.size + session.pendingIncoming.size >= limits[limit]) {
      done(new LatticeError('RECEIVE_MAXIMUM_EXCEEDED', `The limit is ${limits[limit]} (limits.${limit}).`));
      return;
    }
    const all = [done];
    session.pendingIncoming.set(messageId, all);
    this.#takeDurable(connection, packet, false, (error) => {
      session.pendingIncoming.delete(messageId);
      if (error === undefined && connection.client.clean) session.incoming.set(messageId, fingerprintOf(-1, packet));
      for (const each of all) each(error);
    });
  }

  /** A reading that is resent after a refusal keeps its first receive time. */
  #recordFrom(connection: Connection, packet: IncomingPacket): PublishRecord {
    const { permissions, identity, client } = connection;
    const firstMs = this.#options.held.resends.firstReceivedMs(connection, packet);
    return {
      ...this.#recordOf(packet, permissions?.account ?? identity?.username ?? '', firstMs),
      clientId: client.id,
    };
  }

  #recordOf(packet: IncomingPacket | BridgedMessage, account: string, receivedMs?: number): PublishRecord {
    const { brokerId, store, clock, recorder } = this.#options;
    const { topic, payload, qos, retain } = packet;
    const stampMs = retain ? store.hlc.now() : Math.floor(clock.wallMs());
    const record: PublishRecord = { kind: 'publish', topic, payload, qos, retain, stampMs, origin: brokerId };
    const receipt = recorder.receiptOf(topic, account, receivedMs);
    const properties = receipt ? recorder.bridgedOrder.propertiesOf(packet, receipt) : packet.properties;
    if (properties !== undefined) record.properties = properties;
    // An empty retained payload is a deletion, which gateways need only where it removes a discovered entity.
    const isDeletion = retain && payload.length === 0 && !(topic.endsWith('/config') && recorder.isAnnounceable(topic));
    if (receipt !== undefined) record.receipt = isDeletion ? { ...receipt, shard: NO_SHARD } : receipt;
    const shares = this.#options.shares.targetsOf(topic);
    return shares.length === 0 ? record : { ...record, shares: [...shares] };
  }

  /**
   * Handles a message whose journal write failed. QoS 0 is dropped. Otherwise the client gets no acknowledgement, and is disconnected after
   * HOLD_MS unless it is kept connected through the fault (`isCommandOnly`).
   */
  #hold({ qos }: IncomingPacket, error: unknown, done: Done): void {
    this.noteRefusal(error);
    if (qos === 0) {
      this.#options.counters.dropped += 1;
      done();
      return;
    }
    this.#options.counters.refused += 1;
    const reason = error instanceof Error ? error : new LatticeError('INTERNAL', messageOf(error));
    this.#options.clock.setTimer(HOLD_MS, () => done(reason));
  }

  noteRefusal(error: unknown): void {
    const nowMs = this.#options.clock.monotonicMs();
    if (nowMs - this.#refusalLoggedMs < REFUSAL_LOG_INTERVAL_MS) return;
    this.#refusalLoggedMs = nowMs;
    const fields = { code: codeOf(error), error: messageOf(error) };
    this.#options.log.error(fields, 'journal write failed; publishes are not acknowledged until it recovers');
  }

  #routeVolatile(message: VolatileMessage): void {
    const { topic } = message;
    const { messageRouter, onVolatile, isWantedElsewhere, shares, brokerId } = this.#options;
    messageRouter.routeVolatile(message);
    const remote: ShareTarget[] = [];
    for (const target of shares.targetsOf(topic)) {
      if (target.broker === brokerId) messageRouter.shareVolatile(message, target);
      else remote.push(target);
    }
    if (remote.length > 0) onVolatile(message, remote);
    else if (isWantedElsewhere(topic)) onVolatile(message);
  }
}

/** Whether a message is the retained QoS 0 counterpart of a returning client's will, with no earlier message that it could overtake. */
function isRepeatedBirth({ isReturning, pendingPublishes, client }: Connection, packet: IncomingPacket): boolean {
  if (!isReturning || pendingPublishes > 0 || client.closed) return false;
  return packet.qos === 0 && packet.retain && packet.topic === client.will?.topic;
}

/** Whether another Lattice site has stated when it received the message. */
function isDated({ properties }: Pick<IncomingPacket, 'properties'>): boolean {
  return FIRST_RECEIVED.find(properties && Buffer.from(properties.encoded, 'base64')) !== undefined;
}

function charge(
  { share }: Pick<Connection, 'share'>,
  { topic, payload }: IncomingPacket,
  receipt: Receipt | undefined,
): void {
  if (receipt !== undefined && receipt.shard !== NO_SHARD) share?.charge(receipt.shard, topic, payload.length);
}

function willTopicOf({ client, permissions }: Connection): string | undefined {
  const topic = client._will?.topic;
  return topic && (permissions?.topicFor(topic) ?? topic);
}

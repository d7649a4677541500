import { generate } from 'mqtt-packet';
import { codeOf } from '../../core/base/errors/index.ts';
import type { Clock, Timer } from '../../core/base/time/index.ts';
import { type InputRouter, isAnnounceable } from '../../core/inputs/index.ts';
import { deviceId, filterMatches, MESH_ROOT, plainAccount, shardOf, shardOfTopic } from '../../core/protocol/index.ts';
import type { IngestedTopic } from '../config/ingest.ts';
import type { BrokerStore } from '../persistence/journal/index.ts';
import {
  BATCH_BYTES_MAX,
  BATCH_MESSAGES_MAX,
  NO_SHARD,
  type PublishRecord,
  type Receipt,
  type ReceiptContext,
  ReceiptsWriter,
  shardsOf,
  type VolatileMessage,
  withProperties,
  zeroPerShard,
} from '../persistence/state/index.ts';
import { isIngestedMeshTopic } from '../topic-filters/index.ts';
import { BridgedOrder } from './bridged-order.ts';
import type { PromptSync } from './prompt-sync.ts';
import type { RefusedRecords } from './refused.ts';

/** The most that a receive time may be ahead of the clock. */
export const AHEAD_MS_MAX = 2_000;

export interface FeedRecorderOptions {
  site: string;
  topics: readonly IngestedTopic[];
  distinctTimes: boolean;
  routeOf: InputRouter;
  /** Whether an account may announce topics by Home Assistant discovery. */
  isAnnouncer: (account: string) => boolean;
  store: BrokerStore;
  refused: RefusedRecords;
  clock: Clock;
  isClockSynced: () => boolean;
  eras?: { readonly tag: number } | undefined;
  /** How long a QoS 0 message may wait for another write. */
  delayMs: number;
  promptSync: Pick<PromptSync, 'request'>;
  onRefused: (error: unknown, messages: number) => void;
}

const LOSS_RETRY_MS = 1_000;
const SPARE_WRITERS_MAX = 32;
/** The write delay of an awaited shard with `wear: low`, and how long a shard stays awaited after a fetch. */
const AWAITED = { delayMs: 100, graceMs: 5_000 };

/** Decides which messages gateways ingest, assigns their shard and receive time, and journals QoS 0 messages after routing. */
export class FeedRecorder {
  readonly bridgedOrder = new BridgedOrder(() => this.#options.clock.wallMs());
  readonly #options: FeedRecorderOptions;
  readonly #times: DistinctReceiveTimes | undefined;
  #writer = new ReceiptsWriter(BATCH_BYTES_MAX);
  readonly #spare: ReceiptsWriter[] = [];
  #timer: Timer | undefined;
  /** Messages lost to disk errors, by shard, not yet in a loss record. */
  #lost: number[] | undefined;
  #lossTimer: Timer | undefined;
  #isStopped = false;
  /** By shard: when it stops being awaited. */
  #awaitedUntilMs: number[] | undefined;
  #isHurried = false;

  constructor(options: FeedRecorderOptions) {
    this.#options = options;
    this.#times = options.distinctTimes ? new DistinctReceiveTimes() : undefined;
    options.store.flushDeferred = () => this.#flush();
  }

  /** NO_SHARD for a topic that is not ingested. */
  shardOf(topic: string): number {
    if (topic.startsWith(`${MESH_ROOT}/`)) return isIngestedMeshTopic(topic) ? (shardOfTopic(topic) ?? 0) : NO_SHARD;
    const route = this.#options.routeOf(topic);
    if (route !== undefined) return shardOf(this.#options.site, deviceId(route.key));
    const match = this.#options.topics.find(({ filter }) => filterMatches(filter, topic));
    if (match === undefined) return NO_SHARD;
    const levels = topic.split('/');
    return shardOf(this.#options.site, match.keyLevels?.map((level) => levels[level - 1]).join('/') ?? topic);
  }

  /**
   * The shard for topics that this account may have declared by Home Assistant discovery; NO_SHARD if it may not use discovery.
   * Only gateways know which topics it declared, so all candidates are ingested. One shard per account keeps states ordered after
   * their discovery messages. It is that of the account's `offDelayTopic`, so the bridges that Lattice opens share one.
   */
  announcerShardOf(account: string): number {
    const [level = ''] = plainAccount(account).split('/');
    return this.#options.isAnnouncer(account) ? shardOf(this.#options.site, level) : NO_SHARD;
  }

  /** Whether the topic is zigbee2mqtt's list of devices, which may exceed the packet limit. */
  isDeviceList(topic: string): boolean {
    return this.zigbeePathOf(topic) === 'bridge/devices';
  }

  /** The part after the base topic, if the zigbee2mqtt decoder reads this topic. */
  zigbeePathOf(topic: string): string | undefined {
    const route = this.#options.routeOf(topic);
    return route?.input === 'zigbee2mqtt' ? route.captures['path'] : undefined;
  }

  /** Whether Home Assistant discovery may claim the topic, in which case `announcerShardOf` takes precedence over `shardOf`. */
  isAnnounceable(topic: string): boolean {
    return isAnnounceable(topic, this.#options.routeOf);
  }

  contextOf(account: string): ReceiptContext {
    const { clock, isClockSynced, eras } = this.#options;
    return { receivedMs: Math.floor(clock.wallMs()), isClockSynced: isClockSynced(), eraTag: eras?.tag, account };
  }

  /** One message's receive time and account: those of its batch, with a distinct millisecond if `distinctTimes` is set. */
  contextIn(shard: number, shared: ReceiptContext): ReceiptContext {
    if (this.#times === undefined || shard === NO_SHARD) return shared;
    const receivedMs = this.#times.next(shard, shared.receivedMs);
    return receivedMs === shared.receivedMs ? shared : { ...shared, receivedMs };
  }

  /** The message's shard, receive time and account; undefined for a topic that gateways do not ingest. */
  receiptOf(topic: string, account: string, receivedMs?: number): Receipt | undefined {
    const own = this.announcerShardOf(account);
    const shard = own !== NO_SHARD && this.isAnnounceable(topic) ? own : this.shardOf(topic);
    if (shard === NO_SHARD) return undefined;
    const context = this.contextOf(account);
    return receivedMs === undefined ? { shard, ...this.contextIn(shard, context) } : { shard, ...context, receivedMs };
  }

  /** Journals a QoS 0 message if its topic is ingested, and returns its receipt. */
  record({ topic, payload, properties, marks }: VolatileMessage, account: string): Receipt | undefined {
    const receipt = this.receiptOf(topic, account);
    if (receipt === undefined) return undefined;
    const ordered = this.bridgedOrder.propertiesOf({ topic, properties, path: marks?.path }, receipt);
    this.#recordMessage(topic, payload, receipt, ordered);
    return receipt;
  }

  #recordMessage(topic: string, payload: Buffer, receipt: Receipt, properties: PublishRecord['properties']): void {
    const packet = generate({ cmd: 'publish', topic, payload, qos: 0, retain: false, dup: false });
    this.recordPacket(packet, 0, packet.length, receipt.shard, withProperties(receipt, properties));
  }

  recordPacket(bytes: Buffer, start: number, end: number, shard: number, context: ReceiptContext): void {
    if (this.#writer.count === BATCH_MESSAGES_MAX || this.#writer.end + end - start > BATCH_BYTES_MAX) this.#flush();
    this.#writer.add(bytes, start, end, shard, context);
    this.#timer ??= this.#options.clock.setTimer(this.#options.delayMs, () => this.#flush());
    if (this.#isHurried || !this.isAwaited(shard)) return;
    this.#isHurried = true;
    const { promptSync, clock, delayMs } = this.#options;
    if (promptSync.request() || delayMs <= AWAITED.delayMs) return;
    this.#timer.cancel();
    this.#timer = clock.setTimer(AWAITED.delayMs, () => this.#flush());
  }

  /** Marks the shards that a gateway is waiting for during a fetch of this length. */
  markAwaited(shards: readonly number[], waitMs: number): void {
    this.#awaitedUntilMs ??= zeroPerShard();
    const untilMs = this.#options.clock.monotonicMs() + waitMs + AWAITED.graceMs;
    for (const shard of shards) this.#awaitedUntilMs[shard] = untilMs;
  }

  isAwaited(shard: number): boolean {
    const untilMs = this.#awaitedUntilMs?.[shard];
    return !!untilMs && untilMs >= this.#options.clock.monotonicMs();
  }

  /** Finishes copying the packets given to `recordPacket`. Call before their buffer is reused. */
  detach(): void {
    this.#writer.detach();
  }

  stop(): void {
    this.#isStopped = true;
    this.#flush();
    this.#recordLoss();
  }

  #flush(): void {
    // Let the store append its deferred records, which first flushes this batch through `flushDeferred`. In the other order, a deferred
    // birth message would overtake its client's earlier readings.
    if (this.#writer.count > 0) this.#options.store.appendDeferred();
    const writer = this.#writer;
    if (writer.count === 0) return;
    const { store, clock, onRefused } = this.#options;
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#isHurried = false;
    this.#writer = this.#spare.pop() ?? new ReceiptsWriter(BATCH_BYTES_MAX);
    const record = writer.seal(Math.floor(clock.wallMs()));
    store.commitPackets(
      record,
      (position) => {
        store.state.position = position;
        writer.clear();
        if (this.#spare.length < SPARE_WRITERS_MAX) this.#spare.push(writer);
      },
      (error) => {
        onRefused(error, writer.count);
        this.noteUnwritten(record);
        for (const shard of shardsOf(record)) this.#noteLost(shard, 1);
      },
      0,
    );
  }

  /** Passes a record that the disk refused to the gateways' alerts and automations. */
  noteUnwritten(record: Buffer): void {
    if (this.#options.store.refusal === undefined) this.#options.refused.add(record);
  }

  /** Takes a QoS 0 message whose own record was not written. A broker that is only cut off still journals it for the feed. */
  noteFailed({ topic, payload, properties, receipt }: PublishRecord, error: unknown): void {
    if (receipt === undefined || receipt.shard === NO_SHARD) return;
    if (codeOf(error) === 'BROKER_CUT_OFF') this.#recordMessage(topic, payload, receipt, properties);
    else this.#noteLost(receipt.shard, 1);
  }

  /** Counts messages that the disk refused and that their publishers will not retry. */
  #noteLost(shard: number, count: number): void {
    if (shard === NO_SHARD || this.#isStopped) return;
    this.#lost ??= zeroPerShard();
    this.#lost[shard]! += count;
    this.#lossTimer ??= this.#options.clock.setTimer(LOSS_RETRY_MS, () => this.#recordLoss());
  }

  #recordLoss(): void {
    const counts = this.#lost;
    this.#lossTimer?.cancel();
    this.#lossTimer = undefined;
    this.#lost = undefined;
    if (counts === undefined) return;
    this.#options.store.commit({ kind: 'feedLoss', counts }).catch(() => {
      for (const [shard, count] of counts.entries()) this.#noteLost(shard, count);
    });
  }
}

/**
 * Gives each message of a shard a distinct millisecond, for TSDBs that keep one sample per series and millisecond. The broker
 * assigns it so that a redelivery has the same time.
 */
export class DistinctReceiveTimes {
  readonly #lastMs = zeroPerShard();

  next(shard: number, nowMs: number): number {
    const receivedMs = Math.max(nowMs, Math.min((this.#lastMs[shard] as number) + 1, nowMs + AHEAD_MS_MAX));
    this.#lastMs[shard] = receivedMs;
    return receivedMs;
  }
}

import { join } from 'node:path';
import { codeOf, ERROR_CODES, messageOf } from '../../core/errors/index.ts';
import { createInputRouter, forAddedRules } from '../../core/inputs/index.ts';
import {
  type DeliveryGap,
  type DeliveryStatus,
  type GatewayStatus,
  type InputDecoder,
  type ReadingAccount,
  shardOf,
  sumAccounts,
} from '../../core/protocol/index.ts';
import { type Clock, repeat, type Timer } from '../../core/time/index.ts';
import { DeviceMatcher } from '../../core/trace/index.ts';
import { VERSION } from '../../core/version.ts';
import type { DurableLog } from '../../core/wal/index.ts';
import type { AlertService } from '../alerts/index.ts';
import { Alerts } from '../analytics/anomalies/index.ts';
import type { Tap } from '../automations/index.ts';
import type { GatewayConfig } from '../config.ts';
import type { SharedStore } from '../devices/live-state/index.ts';
import { DecodedPublisher, DeviceRegistry, Discovery, type DiscoveryOptions } from '../devices/registry/index.ts';
import { Calibration, FormulaStage, forEachOutOfRange } from '../metrics/index.ts';
import { Placement, type TimeSeriesStore } from '../outputs/index.ts';
import { settleReading, wholeAccount } from '../pipeline/accounting/index.ts';
import { isCounted, type Readable, RecordBuffer, type Slice, syncOptionsOf } from '../pipeline/buffer/index.ts';
import { type GatewayProgress, ProgressSaver, type Recovered } from '../pipeline/checkpoint/index.ts';
import {
  type Choice,
  type DeadLetterStore,
  DeadLetters,
  discard,
  type MessageLetter,
  type ReplayResult,
  replay,
} from '../pipeline/dead-letters/index.ts';
import { type FeedClient, FeedConsumer } from '../pipeline/feed/index.ts';
import { Intake, keyOf } from '../pipeline/ingest/index.ts';
import {
  BehindNotices,
  type BehindNoticesOptions,
  placedOwners,
  RecentLatency,
  Replicator,
  RewriteProbes,
} from '../pipeline/replication/index.ts';
import type { Amendment, Retimer } from '../pipeline/retime/index.ts';
import { ReadingStream } from '../pipeline/stream.ts';
import { PipelineWatch } from '../pipeline/trace/index.ts';
import { SeriesTable } from '../series/index.ts';
import { BufferMaintenance } from './buffer-maintenance.ts';
import type { GatewayDeps } from './deps.ts';
import { type DeviceNotes, decodeOptionsOf, liveStateSink } from './device-notes.ts';
import { createRetimer } from './retiming.ts';
import { Unstored } from './unstored.ts';

const PROGRESS_CHECK_MS = 1_000;
/**
 * Intervals for each `buffer.wear` setting. Checkpoints list every device, so they are infrequent. The shorter `promptMs` applies
 * when a checkpoint would free a log segment, or save counts that the brokers do not have.
 */
const PACES = {
  normal: { fetchMs: 500, promptMs: 1_000, checkpointMs: 15_000, retainStatesMs: 60_000 },
  low: { fetchMs: 2_000, promptMs: 10_000, checkpointMs: 60_000, retainStatesMs: 600_000 },
};
const SHARED_SYNC_MS = 50;
const LATENCY_PERIOD_MS = 60_000;
const BEHIND_INTERVAL_MS = 5_000;

export const progressFileOf = ({ dataDir }: GatewayConfig): string => join(dataDir, 'progress.json');

export interface ReadingsOptions {
  config: GatewayConfig;
  deps: GatewayDeps;
  meshClock: Clock;
  /** Whether mesh time is known yet. Default: always. */
  knowsTime?: () => boolean;
  buffer: DurableLog;
  recovered: Recovered;
  stores: readonly TimeSeriesStore[];
  /** How many of the leading `stores` serve queries: one by default, or the number of members in a store group. */
  asked?: number;
  /** The client for the stores that serve queries, if they form a store group. */
  group?: BehindNoticesOptions['group'] | undefined;
  /** Answers queries for all of the site's readings. */
  reader?: Pick<TimeSeriesStore, 'query'>;
  letters: DeadLetterStore;
  /** QoS 1 by default; rejects while the broker is unreachable. */
  publish: (topic: string, payload: string, retain: boolean, qos?: 0 | 1) => Promise<void>;
  isInUse?: DiscoveryOptions['isInUse'];
  devices: DeviceNotes;
  /** Decodes topics outside `mesh/v1`. */
  inputs?: InputDecoder;
  /** Holds what devices have declared, such as discovery messages, for `inputs` to decode with. */
  declarations?: SharedStore;
  feedClient: FeedClient;
  owns: (shard: number) => boolean;
  beforeCommit: () => void;
}

export class Readings {
  readonly table = new SeriesTable();
  readonly registry: DeviceRegistry;
  readonly discovery: Discovery;
  readonly watch: PipelineWatch;
  readonly buffer: RecordBuffer;
  readonly intake: Intake;
  readonly feed: FeedConsumer;
  readonly replicator: Replicator;
  readonly retimer: Retimer;
  readonly stream: ReadingStream;
  readonly latency = new RecentLatency();
  readonly alerts: Alerts;
  /** When each broker in this gateway's shards last reported that it acknowledges with one copy, until it reports otherwise. */
  readonly singleCopyMs = new Map<string, number>();
  /** Evaluates alert rules; undefined without consensus. */
  watcher: AlertService['engine']['watcher'] | undefined;
  excursions: AlertService['engine']['excursions'] | undefined;
  /** Feeds automations; undefined without consensus. */
  tap: Tap | undefined;
  readonly #options: ReadingsOptions;
  readonly #unstored: Unstored;
  readonly #decoded: DecodedPublisher;
  readonly #progress: ProgressSaver;
  readonly #maintenance: BufferMaintenance;
  readonly #rewrites: RewriteProbes;
  readonly #timers: Timer[] = [];
  #checkpoint = { atMs: 0, version: 0 };

  constructor(options: ReadingsOptions) {
    const { config, deps, meshClock, recovered, stores, asked = 1, publish, devices } = options;
    const { group } = config.store;
    const { clock, log } = deps;
    const buffer = new RecordBuffer({
      log: options.buffer,
      clock,
      ...syncOptionsOf(config.buffer),
      // Syncs more often in a cluster: cursors commit only after a sync, and other gateways resume and count from them.
      ...(config.members.length > 1 && { syncMs: SHARED_SYNC_MS }),
      onSync: () => this.retimer.flush(),
    });
    this.buffer = buffer;
    this.#options = options;
    this.#rewrites = new RewriteProbes(clock);
    const notices = new DeadLetters({
      site: config.site,
      gatewayId: config.id,
      clock: meshClock,
      log,
      publish: (topic, payload) => publish(topic, payload, false),
      onLetter: (site) => devices.gatherer?.add(site, 'deadletters'),
    });
    const routerFor = forAddedRules(config.inputs, createInputRouter);
    this.watch = new PipelineWatch({
      gateway: config.id,
      clock: meshClock,
      matcher: new DeviceMatcher(config.site, (topic) => routerFor(this.intake.addedRules)(topic)),
      storesOf: (record) => this.replicator.storesOf(record),
      stores: () => this.replicator.status(),
      bufferFault: () => (this.fault ? { code: codeOf(this.fault), detail: messageOf(this.fault) } : undefined),
    });
    this.#unstored = new Unstored({ ...options, notices, watch: this.watch });
    this.registry = new DeviceRegistry(this.table, {
      onDescribed: (device) => this.discovery.noteDescribed(device),
      beforeToggle: (device) => this.discovery.noteToggle(device),
      onNewest: (device, change, batch, index) => {
        this.discovery.noteValues(device, change);
        this.#decoded.noteReading(device, batch, index);
        devices.state?.noteValues(device, change);
        this.watcher?.note(batch, index);
        this.tap?.note(batch, index);
      },
    });
    this.discovery = this.#createDiscovery();
    this.alerts = new Alerts({
      gatewayId: config.id,
      config: config.anomalies,
      publish: (topic, payload) => publish(topic, payload, false),
    });
    const ownName = (site: string, device: string): string =>
      (site === config.site ? devices.names?.ownName(device) : undefined) ?? device;
    this.#decoded = new DecodedPublisher({
      clock,
      ownName,
      deviceOf: (site, device) => devices.state?.devices.get(site, device),
      // Ignores a failed publish, since a live view catches up with the device's next reading.
      publish: (topic, payload) => void publish(topic, payload, false, 0).catch(() => {}),
    });
    const { feedClient, isInUse } = options;
    this.stream = new ReadingStream({
      clock,
      ownName,
      isSubscribed: () => feedClient.isStreamed,
      // A linked site stores the same readings, so each site publishes only its own.
      isWanted: (site, topic) => (site === config.site || !feedClient.sites.has(site)) && isInUse?.(topic) !== false,
      publish: (topic, payload) => publish(topic, payload, false),
    });
    this.intake = this.#createIntake();
    const owners = group && placedOwners(new Placement(group), asked, stores.length);
    this.replicator = this.#createReplicator(owners, notices);
    this.#progress = new ProgressSaver({
      path: progressFileOf(config),
      buffer,
      log,
      clock,
      current: () => this.#currentProgress(),
      isCheckpointAhead: recovered.isCheckpointAhead,
    });
    this.#maintenance = this.#createMaintenance();
    this.retimer = createRetimer({
      ...options,
      buffer,
      owners,
      lacking: (below) => this.replicator.lacking(below),
      replayLetters: (ids, amend) => this.replayLetters(ids, amend),
      save: () => {
        this.#progress.invalidate();
        return this.#progress.save();
      },
    });
    options.feedClient.onResponse = (origin, result) => this.retimer.noteResponse(origin, result);
    this.feed = this.#createFeed();
  }

  #createDiscovery(): Discovery {
    const options = this.#options;
    const {
      config,
      deps: { clock },
      publish,
      devices,
    } = options;
    const ownName = (device: string): string => devices.names?.ownName(device) ?? device;
    return new Discovery({
      clock,
      registry: this.registry,
      softwareVersion: VERSION,
      form: config.discovery,
      ownName,
      publish: (topic, payload, retain) => publish(topic, payload, retain, retain ? 1 : 0),
      isInUse: options.isInUse,
      retainIntervalMs: PACES[config.buffer.wear].retainStatesMs,
      shared: {
        get: (site, device) => devices.state?.devices.get(site, device),
        placeholder: (site, device, metric) => devices.state?.devices.placeholder(site, device, metric),
        owned: () =>
          [...(devices.state?.devices.entries() ?? [])].filter(
            ({ site, device }) => site === config.site && options.owns(shardOf(site, ownName(device))),
          ),
      },
    });
  }

  #createIntake(): Intake {
    const options = this.#options;
    const { config, meshClock, knowsTime, recovered, devices } = options;
    const { dedupIndex, tally } = recovered;
    const { buffer } = this;
    return new Intake(
      {
        observer: this.watch,
        onBrokerHealth: (site, { node, atMs, replication }) => {
          if (site === config.site && replication?.state === 'single') this.singleCopyMs.set(node, atMs);
          else if (site === config.site) this.singleCopyMs.delete(node);
        },
        table: this.table,
        names: devices.names,
        clock: meshClock,
        knowsTime,
        buffer,
        dedupIndex,
        tally,
        registry: liveStateSink({
          registry: this.registry,
          discovery: this.discovery,
          decoded: this.#decoded,
          devices,
        }),
        decoding: { ...decodeOptionsOf(config), inputs: options.inputs },
        declarations: options.declarations,
        lookupStore: () => (this.replicator.isStoreUp ? options.reader : undefined),
        stages: [new Calibration(() => devices.state?.settings), new FormulaStage(() => devices.state)],
        assertRoom: () => this.#maintenance.bounds.assertRoom(),
        // Syncs at once if the store is down (the broker may drop its copy) or the buffer is half full (a later write may be
        // refused).
        mustSync: () => !this.replicator.isStoreUp || buffer.log.bytes > config.buffer.bytesMax / 2,
        waitForOutputs: (signal) => this.replicator.waitForRoom(signal),
        onRefused: (refusal) => this.#unstored.invalid(refusal),
        onProvisional: (origin, taken) => this.retimer.keep(origin, taken),
        onBuffered: (batch, from, to) => {
          devices.gatherer?.noteBatch(batch, from, to);
          this.stream.note(batch, from, to, this.intake.takenPosition - 1);
          forEachOutOfRange(batch, from, to, (...value) => devices.state?.noteOutOfRange(...value));
          this.excursions?.note(batch, from, to);
          if (this.watcher?.hasAnomalyRules) this.watcher.noteAnomalies(batch, from, to, this.alerts);
          else this.alerts.noteBatch(batch, from, to);
        },
        onRepeated: (reading, verdict) => {
          if (verdict === 'duplicate') devices.gatherer?.add(reading.site, 'duplicates');
          this.#unstored.repeated(reading, verdict);
        },
      },
      recovered.takenPosition,
    );
  }

  #createReplicator(owners: ReturnType<typeof placedOwners> | undefined, notices: DeadLetters): Replicator {
    const {
      config,
      deps: { random, log },
      meshClock,
      recovered,
      stores,
      asked = 1,
    } = this.#options;
    const { buffer } = this;
    return new Replicator({
      buffer,
      stores,
      clock: meshClock,
      random,
      latency: this.latency,
      start: recovered.replication,
      owners,
      handOffBytesMax: config.buffer.bytesMax / 2,
      ...config.replication,
      onSettled: (batch, index, fate, position) => {
        settleReading(recovered, batch, index, fate);
        if (fate === 'rejected') this.#unstored.recount(batch.reading(index), position, fate);
      },
      onCopied: (store, slice, indexes) => {
        this.watch.copied(store.name, slice.span);
        // Marks the readings' minutes as needing a rollup only after a write to a store that serves queries, since only those
        // have rollups.
        if (stores.indexOf(store) < asked) this.#noteTouched(slice, indexes);
      },
      keepRejected: (rejected, store) => this.#unstored.rejectedByStore(rejected, store.name),
      onUnreadable: (bytes) => notices.unreadable(bytes),
      onStoreState: (store, isUp, error) => this.#logStoreState(store, isUp, error),
      onMissed: (store, records) => {
        const { code, what } = { code: 'STORE_MISSES_READINGS' as const, ...ERROR_CODES.STORE_MISSES_READINGS };
        log.error({ code, store: store.name, records }, what);
      },
    });
  }

  #createMaintenance(): BufferMaintenance {
    const {
      config,
      deps: { log },
      meshClock,
      knowsTime,
      recovered,
    } = this.#options;
    const { dedupIndex, tally, delivery } = recovered;
    const { buffer } = this;
    return new BufferMaintenance({
      config,
      log: buffer.log,
      buffer,
      logger: log,
      clock: meshClock,
      knowsTime,
      dedupIndex,
      tally,
      intake: this.intake,
      replicator: this.replicator,
      save: () => this.#progress.save(),
      onDropped: (reading) => this.#unstored.dropped(reading),
      onMoved: (below) => {
        for (const partition of delivery.journals.partitions()) partition.extend(below, buffer.end);
      },
    });
  }

  #createFeed(): FeedConsumer {
    const options = this.#options;
    const {
      config,
      deps: { log },
      meshClock,
      recovered: { delivery },
      asked = 1,
    } = options;
    const { buffer } = this;
    return new FeedConsumer({
      site: config.site,
      gateway: config.id,
      clock: meshClock,
      log,
      delivery,
      buffer,
      client: options.feedClient,
      owns: options.owns,
      beforeCommit: options.beforeCommit,
      intake: this.intake,
      intervalMs: PACES[config.buffer.wear].fetchMs,
      urgentShards: () => this.tap?.urgentShards(),
      removed: config.broker.removed,
      isOnlyGateway: config.members.length === 1,
      // Commits cursors only for records that are durable here: after a crash, accounting and lagging stores rely on the buffer's
      // copy.
      settledPosition: () =>
        Math.min(
          this.replicator.positionInOnline(config.replication.awaitOnline ? asked : 0),
          buffer.log.durablePosition,
          this.retimer.syncedPosition,
          this.stream.position,
          options.declarations?.replicatedPosition ?? Number.POSITIVE_INFINITY,
        ),
      save: () => this.#progress.save(),
    });
  }

  /** Call before appending after a recovery, since an old checkpoint may cover positions that a truncated log will reuse. */
  saveProgress(): Promise<void> {
    return this.#progress.save();
  }

  start(): void {
    const { deps, group, asked: members = 1 } = this.#options;
    const { clock } = deps;
    this.replicator.start();
    if (group !== undefined) {
      const notices = new BehindNotices({ replicator: this.replicator, log: this.buffer.log, group, members });
      this.#timers.push(repeat(clock, BEHIND_INTERVAL_MS, () => notices.look()));
    }
    for (const store of this.#options.stores) this.#rewrites.look(store);
    this.#maintenance.start();
    this.retimer.start();
    this.#timers.push(
      repeat(clock, PROGRESS_CHECK_MS, () => this.#saveIfDue()),
      repeat(clock, LATENCY_PERIOD_MS, () => this.latency.rotate()),
    );
  }

  /** Call it after closing the broker connection, and before closing the buffer's log. */
  async stop(): Promise<void> {
    for (const timer of this.#timers) timer.cancel();
    this.discovery.stop();
    this.#decoded.stop();
    await this.stream.stop();
    await this.retimer.stop();
    await this.#maintenance.stop();
    await this.#rewrites.stop();
    await this.replicator.stop();
    await this.buffer.close();
    await this.#progress.save();
    await this.#options.letters.close();
  }

  /** Call when shards move to other owners. */
  forget(shards: ReadonlySet<number>): void {
    // Syncs now so that the shards' cursors are committed sooner, which leaves less for the next owner to read again.
    void this.buffer.sync();
    this.intake.forget(shards);
    this.registry.forget(shards);
    this.alerts.forget(shards);
    this.watcher?.forget(shards);
    this.#options.devices.gatherer?.forget(shards);
  }

  /** Readings dropped at a buffer limit since startup. */
  get givenUp(): number {
    return this.#maintenance.bounds.givenUp;
  }

  /** Why ingestion is blocked, if it is. */
  get refusal(): string | undefined {
    return this.fault === undefined ? undefined : messageOf(this.fault);
  }

  /** The error behind `refusal`. */
  get fault(): unknown {
    return this.#maintenance.bounds.fault ?? this.buffer.refusal ?? this.intake.fault;
  }

  delivery(): DeliveryStatus {
    const { delivery, dedupIndex } = this.recovered;
    return { ...delivery.status(this.#options.owns), distinct: dedupIndex.storedByShard() };
  }

  async gaps(): Promise<DeliveryGap[]> {
    await this.feed.refresh();
    return this.delivery().gaps;
  }

  /**
   * Acknowledges delivery gaps (lost readings). `all` also counts missing sequence numbers as dropped, and marks the journals of
   * brokers that have left the mesh as lost.
   */
  async acknowledgeGaps(ids: readonly string[] | 'all'): Promise<string[]> {
    await this.feed.refresh();
    const acknowledged = this.recovered.delivery.acknowledge(ids);
    if (ids === 'all') {
      await this.feed.retireDeparted();
      this.noteDrained();
      this.recovered.dedupIndex.writeOff();
      this.recovered.tally.writeOff();
    }
    this.#progress.invalidate();
    await this.#progress.save();
    return acknowledged;
  }

  get recovered(): Recovered {
    return this.#options.recovered;
  }

  /** The status of every output, the primary store first. */
  stores(): NonNullable<GatewayStatus['stores']> {
    const { stores } = this.#options;
    return this.replicator.status().map((one, at) => {
      const store = stores[at];
      return store === undefined ? one : { ...one, rewrites: this.#rewrites.of(store) };
    });
  }

  /** Call before reporting the accounting. Once the buffer is drained, readings still counted as buffered are lost. */
  noteDrained(): void {
    const { dedupIndex, tally } = this.recovered;
    if (this.replicator.position < this.buffer.end) return;
    dedupIndex.noteDrained();
    tally.noteDrained();
  }

  get letters(): Pick<DeadLetterStore, 'list' | 'size'> {
    return this.#options.letters;
  }

  /** Replays dead letters. `amend` corrects their timestamps first. Rejects with STORE_UNREACHABLE. */
  async replayLetters(choice: Choice, amend?: Amendment): Promise<ReplayResult> {
    // The feed's responses say whether the stream has gained a subscriber.
    if (amend === undefined) await this.feed.refresh();
    const { letters, stores, recovered } = this.#options;
    const onStored = (record: Readable): void => {
      if (!isCounted(record)) return;
      recovered.touched.note(record.reading.tsMs);
      const key = keyOf(record.reading);
      recovered.delivery.noteReplayed('store', { ...record.reading, code: 'STORE_REJECTED' });
      recovered.tally.storeRejected(key !== undefined);
      if (key !== undefined) recovered.dedupIndex.settle(key, 'stored');
    };
    const ingest = (letter: MessageLetter): Promise<string | undefined> =>
      this.#unstored.replay(letter, this.intake, this.replicator.isStoreUp, amend && letter.atMs);
    return replay({ letters, stores, onStored, ingest, amend }, choice).finally(() => this.#progress.save());
  }

  discardLetters(choice: Choice): Promise<number> {
    return discard(this.#options.letters, choice);
  }

  /** The accounting of everything that this gateway has ingested. */
  account(shards: readonly number[]): ReadingAccount {
    const { dedupIndex, tally, delivery } = this.recovered;
    const plain = shards.map((shard) => delivery.plainAccount(shard));
    return sumAccounts([wholeAccount(dedupIndex, tally, this.intake.counters), ...plain]);
  }

  async #saveIfDue(): Promise<void> {
    const { config, deps, buffer, recovered } = this.#options;
    const { promptMs, checkpointMs } = PACES[config.buffer.wear];
    const freesSegment =
      buffer.segmentEnd(buffer.firstPosition) < Math.min(buffer.durablePosition, this.replicator.position);
    const isPrompt = freesSegment || recovered.delivery.version !== this.#checkpoint.version;
    const ageMs = deps.clock.monotonicMs() - this.#checkpoint.atMs;
    if (ageMs >= (isPrompt ? promptMs : checkpointMs)) await this.#progress.saveThrottled();
  }

  #noteTouched({ batch }: Slice, indexes: readonly number[]): void {
    const { touched } = this.recovered;
    for (const index of indexes) if (!batch.shapes[index]?.device.isProbe) touched.note(batch.tsMs[index] as number);
  }

  #currentProgress(): GatewayProgress {
    const { dedupIndex, tally, touched, delivery } = this.recovered;
    this.feed.settle();
    this.#checkpoint = { atMs: this.#options.deps.clock.monotonicMs(), version: delivery.version };
    return {
      version: 3,
      takenPosition: this.intake.takenPosition,
      replication: this.replicator.progress(),
      ledger: dedupIndex.snapshot(),
      written: { ...tally.written },
      unnumbered: { ...tally.unnumbered },
      touched: touched.snapshot(),
      delivery: delivery.snapshot(this.stream.position),
    };
  }

  #logStoreState(target: TimeSeriesStore, isUp: boolean, error: unknown): void {
    const { log } = this.#options.deps;
    const { name: store } = target;
    if (isUp) {
      log.info({ store }, 'store accepts writes again');
      this.#rewrites.look(target);
    } else log.warn({ store, code: codeOf(error), reason: messageOf(error) }, 'store write failed; buffering readings');
  }
}

import { join } from 'node:path';
import { codeOf, diskStateOf, messageOf } from '../../core/base/errors/index.ts';
import { createInputRouter, forAddedRules } from '../../core/inputs/index.ts';
import { DeviceMatcher } from '../../core/inputs/trace/index.ts';
import type { BrokerHealth } from '../../core/protocol/index.ts';
import { RecordBuffer, syncOptionsOf } from '../pipeline/buffer/index.ts';
import type { Recovered } from '../pipeline/checkpoint/index.ts';
import { DeadLetters } from '../pipeline/dead-letters/index.ts';
import { FeedConsumer, SlowRules } from '../pipeline/feed/index.ts';
import { CrashGuard, Intake } from '../pipeline/ingest/index.ts';
import type { Replicator } from '../pipeline/replication/index.ts';
import type { Retimer } from '../pipeline/retime/index.ts';
import { PipelineWatch } from '../pipeline/trace/index.ts';
import { SeriesTable, type Stage } from '../series/index.ts';
import { BufferMaintenance } from './buffer-maintenance.ts';
import { Checkpoints } from './checkpoints.ts';
import { Delivery } from './delivery.ts';
import { decodeOptionsOf } from './device-notes.ts';
import { LiveViews } from './live-views.ts';
import { Outputs } from './outputs.ts';
import { PACES } from './paces.ts';
import type { ReadingsOptions } from './readings-options.ts';
import { createRetimer } from './retiming.ts';
import { Unstored } from './unstored.ts';

const SHARED_SYNC_MS = 50;
/**
 * The buffer's sync delays on a site of several `lattice serve` nodes. While less than `busy.bytes` is unsynced, readings without sequence
 * numbers wait up to `syncMs`, since each save of the statistics syncs the buffer anyway.
 */
const NODES_SYNC = { syncMs: 5_000, busy: { bytes: 8 * 1024, syncMs: SHARED_SYNC_MS } };
/**
 * The lowest `fetchMs` on a site with several nodes. Gateways fetch less often there, as each batch costs a disk sync in every node's
 * store.
 */
const NODES_FETCH_MS = 1_000;

/** Wires the path of a reading: from the brokers' feed through decoding and the buffer to the stores. */
export class Readings {
  readonly table = new SeriesTable();
  /** Steps that change a reading before it is buffered. Features add theirs as they start. */
  readonly stages: Stage[] = [];
  /** Called when another gateway takes over the devices of these shards. */
  readonly onShardsLost: ((shards: ReadonlySet<number>) => void)[] = [];
  readonly recovered: Recovered;
  readonly live: LiveViews;
  readonly watch: PipelineWatch;
  readonly buffer: RecordBuffer;
  readonly intake: Intake;
  readonly feed: FeedConsumer;
  readonly outputs: Outputs;
  readonly replicator: Replicator;
  readonly retimer: Retimer;
  readonly checkpoints: Checkpoints;
  readonly delivery: Delivery;
  /**
   * Each broker's last health report, with its monotonic time of arrival. Reports are sharded like a device's messages, so this gateway
   * gets only those on the shards that it owns.
   */
  readonly brokerHealth = new Map<string, BrokerHealth & { heardMs: number }>();
  readonly #options: ReadingsOptions;
  readonly #unstored: Unstored;
  readonly #maintenance: BufferMaintenance;
  #hasNewGap = false;
  #gapSaved: Promise<void> | undefined;

  constructor(options: ReadingsOptions) {
    const { config, deps, meshClock, publish, devices } = options;
    const { clock, log } = deps;
    const buffer = new RecordBuffer({
      log: options.buffer,
      clock,
      ...syncOptionsOf(config.buffer),
      // Syncs more often in a cluster: cursors commit only after a sync, and other gateways resume and count from them.
      ...(config.members.length > 1 && (config.machines ? NODES_SYNC : { syncMs: SHARED_SYNC_MS })),
      ...(options.syncMs !== undefined && { syncMs: options.syncMs }),
      onWriteFailed: () => (this.#maintenance.isDiskSuspect = true),
      onSync: () => this.retimer.flush(),
    });
    this.buffer = buffer;
    this.#options = options;
    this.recovered = options.recovered;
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
      nameOf: ({ site, device }) => (site === config.site ? devices.names?.nameOf(device) : undefined),
      matcher: new DeviceMatcher(config.site, (topic) => routerFor(this.intake.addedRules)(topic)),
      storesOf: (record) => this.replicator.storesOf(record),
      stores: () => this.replicator.status(),
      bufferFault: () => (this.fault ? { code: codeOf(this.fault), detail: messageOf(this.fault) } : undefined),
    });
    this.#unstored = new Unstored({ ...options, notices, watch: this.watch });
    this.live = new LiveViews(options, this.table);
    this.intake = this.#createIntake();
    this.outputs = new Outputs(options, { buffer, notices, unstored: this.#unstored, watch: this.watch });
    this.replicator = this.outputs.replicator;
    const { intake, outputs, replicator } = this;
    this.checkpoints = new Checkpoints(options, {
      buffer,
      intake,
      replicator,
      heldPosition: () => this.#heldPosition(),
      beforeSave: () => this.feed.settle(),
      hasFault: () => this.fault !== undefined,
    });
    this.#maintenance = this.#createMaintenance();
    this.feed = this.#createFeed();
    const parts = { buffer, intake, outputs, replicator, checkpoints: this.checkpoints, feed: this.feed };
    this.delivery = new Delivery(options, parts, this.#unstored);
    this.retimer = createRetimer(options, { ...parts, delivery: this.delivery });
    options.feedClient.onResponse = (origin, result) => this.retimer.noteResponse(origin, result);
  }

  #createIntake(): Intake {
    const options = this.#options;
    const { config, sharedName, meshClock, knowsTime, recovered, devices, features } = options;
    const { dedupIndex, tally } = recovered;
    const { buffer } = this;
    return new Intake(
      {
        observer: this.watch,
        guard: options.boot ? new CrashGuard(join(config.dataDir, 'decoder-crashes'), options.boot) : undefined,
        onMemoryLoss: (...report) => {
          if (recovered.delivery.noteMemoryLoss(...report)) this.#hasNewGap = true;
        },
        onBrokerHealth: (site, health) => {
          if (site === config.site)
            this.brokerHealth.set(health.node, { ...health, heardMs: options.deps.clock.monotonicMs() });
        },
        table: this.table,
        names: devices.names,
        filter: devices.filter,
        clock: meshClock,
        knowsTime,
        buffer,
        dedupIndex,
        tally,
        registry: this.live.sink,
        decoding: { ...decodeOptionsOf(config), inputs: options.inputs, timeZoneAt: options.timeZoneAt, sharedName },
        claims: options.claims,
        forkInputs: options.forkInputs,
        hasRules: () => features?.hasRules() === true,
        declarations: options.declarations,
        accountsReady: options.accountsReady,
        lookupStore: () => (this.replicator.isStoreUp ? options.reader : undefined),
        lookupClock: options.deps.clock,
        isRemoteSite: options.isRemoteSite,
        stages: this.stages,
        assertRoom: () => this.#maintenance.bounds.assertRoom(),
        // Syncs at once if the store is down (the broker may drop its copy) or the buffer is half full (a later write may be
        // refused).
        mustSync: () => !this.replicator.isStoreUp || buffer.log.bytes > config.buffer.bytesMax / 2,
        waitForOutputs: (signal) => this.replicator.waitForRoom(signal),
        onRefused: (refusal) => this.#unstored.invalid(refusal),
        onProvisional: (origin, taken) => this.retimer.keep(origin, taken),
        onBuffered: (batch, from, to) => {
          devices.gatherer?.noteBatch(batch, from, to);
          const position = this.intake.takenPosition - 1;
          this.live.stream.note(batch, from, to, position);
          features?.observe(batch, from, to, position);
        },
        onUnstored: (batch, index) => {
          for (const each of features?.with('observeUnstored') ?? []) each.observeUnstored(batch, index);
        },
        onRepeated: (reading, verdict) => {
          if (verdict === 'duplicate') devices.gatherer?.add(reading.site, 'duplicates');
          this.#unstored.repeated(reading, verdict);
        },
      },
      recovered.takenPosition,
    );
  }

  /** After a crash, the readings from this buffer position on must be read from the feed again. */
  #heldPosition(): number {
    return Math.min(this.live.stream.position, this.#options.features?.heldPosition() ?? Number.POSITIVE_INFINITY);
  }

  #createMaintenance(): BufferMaintenance {
    const { config, deps, meshClock, knowsTime, recovered } = this.#options;
    const { dedupIndex, tally, delivery } = recovered;
    const { buffer } = this;
    return new BufferMaintenance({
      config,
      log: buffer.log,
      buffer,
      logger: deps.log,
      clock: meshClock,
      knowsTime,
      dedupIndex,
      tally,
      intake: this.intake,
      replicator: this.replicator,
      save: () => this.checkpoints.save(),
      onDropped: (reading) => this.#unstored.dropped(reading),
      onMoved: (below) => {
        for (const partition of delivery.journals.partitions()) partition.extend(below, buffer.end);
      },
    });
  }

  #createFeed(): FeedConsumer {
    const options = this.#options;
    const { config, deps, meshClock, recovered, features, asked = 1 } = options;
    const { buffer } = this;
    return new FeedConsumer({
      site: config.site,
      gateway: config.id,
      clock: meshClock,
      log: deps.log,
      delivery: recovered.delivery,
      buffer,
      client: options.feedClient,
      owns: options.owns,
      beforeCommit: () => {
        // A device's report of a loss has no buffer record, so only a checkpoint has it after the commit.
        if (this.#hasNewGap) this.#gapSaved = this.checkpoints.save();
        this.#hasNewGap = false;
        return Promise.all([this.#gapSaved, options.beforeCommit()]);
      },
      flushDeferred: () => this.outputs.flushDeferred(),
      intake: this.intake,
      slowRules: new SlowRules(config.inputs, meshClock),
      intervalMs: this.fetchMs,
      live: {
        take: (fetched) => this.intake.live.take(fetched),
        hasRules: () => features?.hasRules() === true,
        isBlocked: () => this.fault !== undefined,
        onRefused: (origin) => (this.#maintenance.isDiskSuspect ||= origin === options.feedClient.localOrigin),
      },
      urgentShards: () => options.urgentShards?.(),
      streamedShards: () => (config.buffer.wear === 'low' ? [] : this.live.streamedShards()),
      awaitedPerSecond: PACES[config.buffer.wear].awaitedPerSecond,
      removed: config.broker.removed,
      drained: config.broker.drained,
      isOnlyGateway: config.members.length === 1,
      // Commits cursors only for records that are durable here: after a crash, accounting and lagging stores rely on the buffer's
      // copy.
      settledPosition: () =>
        Math.min(
          this.replicator.positionInOnline(config.replication.awaitOnline ? asked : 0),
          buffer.log.durablePosition,
          this.retimer.syncedPosition,
          this.#heldPosition(),
          options.declarations?.replicatedPosition ?? Number.POSITIVE_INFINITY,
        ),
      save: () => this.checkpoints.save(),
    });
  }

  start(): void {
    this.outputs.start();
    this.#maintenance.start();
    this.retimer.start();
    this.checkpoints.start();
  }

  /** Call it after closing the broker connection, and before closing the buffer's log. */
  async stop(): Promise<void> {
    this.checkpoints.stop();
    await this.intake.flushHealth();
    await this.live.stop();
    await this.retimer.stop();
    await this.#maintenance.stop();
    await this.outputs.stop();
    await this.buffer.close();
    await this.checkpoints.save();
    await this.#options.letters.close();
  }

  /** Call when shards move to other owners. */
  forget(shards: ReadonlySet<number>): void {
    // Syncs now so that the shards' cursors are committed sooner, which leaves less for the next owner to read again.
    void this.buffer.sync();
    void this.outputs.flushDeferred();
    this.intake.forget(shards);
    this.#options.devices.state?.saveValuesOf(shards);
    this.live.registry.forget(shards);
    for (const listener of this.onShardsLost) listener(shards);
    this.#options.devices.gatherer?.forget(shards);
  }

  /** The longest pause between two fetches from a broker. */
  get fetchMs(): number {
    const { config, asked = 1 } = this.#options;
    return Math.max(PACES[config.buffer.wear].fetchMs, config.machines && asked > 1 ? NODES_FETCH_MS : 0);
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
    return this.#maintenance.bounds.fault ?? this.buffer.refusal ?? this.intake.fault ?? this.#maintenance.diskFault;
  }

  /** Whether even a small write fails. */
  get isDiskUnwritable(): boolean {
    return this.#maintenance.diskFault !== undefined;
  }

  /** Classifies the current disk fault. Undefined while the disk works. */
  get diskState(): ReturnType<typeof diskStateOf> {
    const { fault } = this;
    return fault === undefined ? undefined : diskStateOf({ code: codeOf(fault), reason: messageOf(fault) });
  }
}

import { join } from 'node:path';
import { codeOf, ERROR_CODES, messageOf } from '../../core/errors/index.ts';
import { type GatewayStatus, type ReadingAccount, shardOf, valuesOf } from '../../core/protocol/index.ts';
import { type Clock, repeat, type Timer } from '../../core/time/index.ts';
import { VERSION } from '../../core/version.ts';
import type { DurableLog } from '../../core/wal/index.ts';
import { Alerts } from '../analytics/anomalies/index.ts';
import type { Gatherer } from '../analytics/statistics/index.ts';
import type { GatewayConfig } from '../config.ts';
import type { FleetState } from '../devices/live-state/index.ts';
import { DeviceRegistry, Discovery } from '../devices/registry/index.ts';
import { Placement, type TimeSeriesStore } from '../outputs/index.ts';
import { wholeAccount } from '../pipeline/accounting/index.ts';
import { type BufferRecord, isCounted, type Readable, RecentRecords } from '../pipeline/buffer/index.ts';
import { type GatewayProgress, ProgressSaver, type Recovered } from '../pipeline/checkpoint/index.ts';
import {
  type Choice,
  type DeadLetterStore,
  DeadLetters,
  discard,
  type ReplayResult,
  replay,
} from '../pipeline/dead-letters/index.ts';
import { Intake, type IntakeOptions, keyOf } from '../pipeline/ingest/index.ts';
import {
  BehindNotices,
  type BehindNoticesOptions,
  placedOwners,
  RecentLatency,
  type RejectedRecord,
  Replicator,
  RewriteProbes,
} from '../pipeline/replication/index.ts';
import { BufferCare } from './buffer-care.ts';
import type { GatewayDeps } from './deps.ts';

const PROGRESS_INTERVAL_MS = 2_000;
/** The file tells of every device, and is written anew each time. */
const PROGRESS_INTERVAL_LOW_WEAR_MS = 60_000;
const LATENCY_PERIOD_MS = 60_000;
const BEHIND_INTERVAL_MS = 5_000;

export const progressFileOf = ({ dataDir }: GatewayConfig): string => join(dataDir, 'progress.json');

export interface ReadingsOptions {
  config: GatewayConfig;
  deps: GatewayDeps;
  /** Mesh time for stamps. */
  meshClock: Clock;
  /** Whether it is known yet. Left out: always. */
  knowsTime?: () => boolean;
  buffer: DurableLog;
  recovered: Recovered;
  /** What readings are copied to. */
  stores: readonly TimeSeriesStore[];
  /** How many of them, from the first on, are what is asked: one (the default), or all stores of a group. */
  asked?: number;
  /** These as one, when they are a group. */
  group?: BehindNoticesOptions['group'] | undefined;
  letters: DeadLetterStore;
  /** QoS 1; rejects while the broker is away. */
  publish: (topic: string, payload: string, retain: boolean) => Promise<void>;
  /** Told what devices say that this gateway owns. */
  devices: DeviceNotes;
}

export interface DeviceNotes extends Pick<FleetState, 'noteReading' | 'noteAvailability' | 'noteMeta' | 'remove'> {
  readonly gatherer: Pick<Gatherer, 'note' | 'add' | 'forget'> | undefined;
}

/** The way of a reading through a gateway: taken in, kept in the buffer, copied to the store; and the account of it. */
export class Readings {
  readonly registry: DeviceRegistry;
  readonly discovery: Discovery;
  readonly intake: Intake;
  readonly replicator: Replicator;
  readonly latency = new RecentLatency();
  readonly alerts: Alerts;
  readonly #options: ReadingsOptions;
  readonly #deadLetters: DeadLetters;
  readonly #progress: ProgressSaver;
  readonly #care: BufferCare;
  readonly #rewrites: RewriteProbes;
  readonly #timers: Timer[] = [];

  constructor(options: ReadingsOptions) {
    const { config, deps, meshClock, knowsTime, buffer, recovered, stores, asked = 1, publish, devices } = options;
    const { group } = config.store;
    const { clock, random, log } = deps;
    const { dedupIndex, tally } = recovered;
    const recent = new RecentRecords();
    this.#options = options;
    this.#rewrites = new RewriteProbes(clock);
    this.#deadLetters = new DeadLetters({
      ...{ site: config.site, gatewayId: config.id, clock: meshClock, log },
      publish: (topic, payload) => publish(topic, payload, false),
      onLetter: (site) => devices.gatherer?.add(site, 'deadletters'),
    });
    this.registry = new DeviceRegistry((entry) => this.discovery.noteChanged(entry));
    this.discovery = new Discovery({
      ...{ clock, registry: this.registry, softwareVersion: VERSION, form: config.discovery },
      publish: (topic, payload) => publish(topic, payload, true),
    });
    this.alerts = new Alerts({
      ...{ gatewayId: config.id, config: config.anomalies },
      publish: (topic, payload) => publish(topic, payload, false),
    });
    this.intake = new Intake(
      {
        ...{ clock: meshClock, knowsTime, log: buffer, recent, dedupIndex, tally, registry: this.#notes() },
        assertRoom: () => this.#care.bounds.assertRoom(),
        onRefused: (refused) => this.#deadLetters.refused(refused),
        onTaken: (reading, keptMs) => {
          devices.gatherer?.note(reading, keptMs);
          this.alerts.note(reading);
        },
        onDuplicate: (site) => devices.gatherer?.add(site, 'duplicates'),
      },
      recovered.takenPosition,
    );
    this.replicator = new Replicator({
      ...{ log: buffer, recent, stores, clock: meshClock, random, latency: this.latency },
      start: recovered.replication,
      owners: group && placedOwners(new Placement(group), asked, stores.length),
      handOffBytesMax: config.buffer.bytesMax / 2,
      ...config.replication,
      onSettled: (record, fate) => this.#settle(record, fate),
      onCopied: (store, records) => {
        // Rollups are computed where questions are asked.
        if (stores.indexOf(store) < asked) for (const { record } of records) this.#noteTouched(record);
      },
      keepRejected: (rejected, store) => this.#keepRejected(rejected, store),
      onUnreadable: (bytes) => this.#deadLetters.unreadable(bytes),
      onStoreState: (store, isUp, error) => this.#logStoreState(store, isUp, error),
      onMissed: (store, records) => {
        const { code, what } = { code: 'STORE_MISSES_READINGS' as const, ...ERROR_CODES.STORE_MISSES_READINGS };
        log.error({ code, store: store.name, records }, what);
      },
    });
    this.#progress = new ProgressSaver({
      ...{ path: progressFileOf(config), buffer, log, clock },
      current: () => this.#currentProgress(),
    });
    this.#care = new BufferCare({
      ...{ config, log: buffer, logger: log, clock: meshClock, knowsTime, dedupIndex, tally },
      ...{ intake: this.intake, replicator: this.replicator, save: () => this.#progress.save() },
    });
  }

  /** Positions that a damaged log gives again must not be taken for those that an older progress speaks of. */
  saveProgress(): Promise<void> {
    return this.#progress.save();
  }

  start(): void {
    const { config, deps, group, asked: members = 1 } = this.#options;
    const { clock } = deps;
    this.replicator.start();
    if (group !== undefined) {
      const notices = new BehindNotices({ replicator: this.replicator, log: this.buffer, group, members });
      this.#timers.push(repeat(clock, BEHIND_INTERVAL_MS, () => notices.look()));
    }
    for (const store of this.#options.stores) this.#rewrites.look(store);
    this.#care.start();
    this.discovery.start();
    this.#timers.push(
      repeat(clock, config.buffer.wear === 'low' ? PROGRESS_INTERVAL_LOW_WEAR_MS : PROGRESS_INTERVAL_MS, () =>
        this.#progress.saveNowAndThen(),
      ),
      repeat(clock, LATENCY_PERIOD_MS, () => this.latency.rotate()),
    );
  }

  /** The connection to the broker has to be closed before, and the buffer afterwards. */
  async stop(): Promise<void> {
    for (const timer of this.#timers) timer.cancel();
    this.discovery.stop();
    await this.#care.stop();
    await this.#rewrites.stop();
    await this.replicator.stop();
    await this.#progress.save();
    await this.#options.letters.close();
  }

  /** The shards have other owners. */
  forget(shards: ReadonlySet<number>): void {
    this.registry.forget(shards);
    this.alerts.forget(shards);
    this.#options.devices.gatherer?.forget(shards);
  }

  /** Readings that went at a bound of the buffer since the start. */
  get givenUp(): number {
    return this.#care.bounds.givenUp;
  }

  /** Why nothing can be taken in now, if that is so. */
  get refusal(): string | undefined {
    return this.#care.bounds.refusal;
  }

  get buffer(): DurableLog {
    return this.#options.buffer;
  }

  get recovered(): Recovered {
    return this.#options.recovered;
  }

  /** Every store that readings are copied to, the first the one that is asked. */
  stores(): NonNullable<GatewayStatus['stores']> {
    const { stores } = this.#options;
    return this.replicator.status().map((one, at) => {
      const store = stores[at];
      return store === undefined ? one : { ...one, rewrites: this.#rewrites.of(store) };
    });
  }

  /** The buffer has nothing more to give: what should still be in it was damaged. To be called before the account is told. */
  noteDrained(): void {
    const { dedupIndex, tally } = this.recovered;
    if (this.replicator.position < this.buffer.nextPosition) return;
    dedupIndex.noteDrained();
    tally.noteDrained();
  }

  /** What stores refused; see gateway/pipeline/dead-letters. */
  get letters(): Pick<DeadLetterStore, 'list' | 'size'> {
    return this.#options.letters;
  }

  /** Writes what stores refused again. Rejects with STORE_UNREACHABLE. */
  replayLetters(choice: Choice): Promise<ReplayResult> {
    const { letters, stores, recovered } = this.#options;
    const onStored = (record: Readable): void => {
      if (!isCounted(record)) return;
      this.#noteTouched(record);
      const key = keyOf(record.reading);
      recovered.tally.storeRejected(key !== undefined);
      if (key !== undefined) recovered.dedupIndex.settle(key, 'stored');
    };
    return replay({ letters, stores, onStored }, choice);
  }

  /** Lets them go; says how many. */
  discardLetters(choice: Choice): Promise<number> {
    return discard(this.#options.letters, choice);
  }

  /** Of all that this gateway has ever taken. */
  account(): ReadingAccount {
    const { dedupIndex, tally } = this.recovered;
    return wholeAccount(dedupIndex, tally, this.intake.counters);
  }

  /** What devices say goes to those who announce them, and to the state that all gateways share. */
  #notes(): IntakeOptions['registry'] {
    const { registry } = this;
    const { devices } = this.#options;
    return {
      remove: (site, device) => {
        const entry = registry.get(site, device);
        if (entry !== undefined) this.discovery.noteRemoved(entry);
        registry.remove(site, device);
        devices.remove(site, device);
      },
      noteReading: (reading, receivedMs, unavailable, how) => {
        const { site, device, metrics } = reading;
        const isNewest = registry.noteReading(reading, receivedMs, unavailable, how);
        if (isNewest) devices.noteReading(site, device, valuesOf({ metrics, unavailable }), receivedMs);
      },
      noteAvailability: (site, device, availability) => {
        registry.noteAvailability(site, device, availability);
        devices.noteAvailability(site, device, availability);
      },
      noteMeta: (site, device, meta) => {
        registry.noteMeta(site, device, meta);
        devices.noteMeta(site, device, meta);
      },
    };
  }

  #settle(record: Readable, fate: 'stored' | 'rejected'): void {
    const { dedupIndex, tally } = this.recovered;
    if (record.type === 'health') return;
    const key = isCounted(record) ? keyOf(record.reading) : undefined;
    if (isCounted(record)) tally.settle(fate, key !== undefined);
    if (key === undefined) dedupIndex.touch(shardOfRecord(record));
    else dedupIndex.settle(key, fate);
  }

  #noteTouched(record: BufferRecord): void {
    if (isCounted(record)) this.recovered.touched.note(record.reading.tsMs);
  }

  #currentProgress(): GatewayProgress {
    const { dedupIndex, tally, touched } = this.recovered;
    return {
      version: 3,
      takenPosition: this.intake.takenPosition,
      replication: this.replicator.progress(),
      ledger: dedupIndex.snapshot(),
      written: { ...tally.written },
      unnumbered: { ...tally.unnumbered },
      touched: touched.snapshot(),
    };
  }

  /** On the disk first: then they can be written again when the cause is gone. */
  async #keepRejected(rejected: readonly RejectedRecord[], store: TimeSeriesStore): Promise<void> {
    const { meshClock, letters, deps } = this.#options;
    const atMs = Math.round(meshClock.wallMs());
    try {
      await letters.add(rejected.map((one) => ({ ...one, atMs, store: store.name })));
    } catch (error) {
      const reason = messageOf(error);
      deps.log.error({ code: codeOf(error), reason }, 'failed to store dead letters; they are only published');
    }
    for (const { record, reason } of rejected) this.#deadLetters.rejected(record, reason);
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

function shardOfRecord(record: Exclude<Readable, { type: 'health' }>): number {
  switch (record.type) {
    case 'reading':
      return shardOf(record.reading.site, record.reading.device);
    case 'gap':
      return shardOf(record.site, record.device);
    case 'linkgap':
      return shardOf(record.site, record.gap.node);
  }
}

import type { Logger } from 'pino';
import { codeOf, messageOf } from '../../../core/base/errors/index.ts';
import { type Clock, HOUR_MS, repeat, type Timer } from '../../../core/base/time/index.ts';
import type { TotalName } from '../../../core/protocol/fleet-query/query.ts';
import { deviceName } from '../../../core/protocol/index.ts';
import type { SharedState } from '../../cluster/crdt/index.ts';
import { Column, DeviceRow, FLAGS, type Layout, type ReadingBatch, type Shape } from '../../series/index.ts';
import { encodeChanges } from './changes.ts';
import { compactCells } from './compact-cells.ts';
import { type Counted, decodeCounted, encodeCounted, nothingCounted } from './counted.ts';
import { DeviceChanges } from './device-changes.ts';
import { type Doubt, DoubtfulReadings, SLACK_MS } from './doubtful.ts';
import {
  ALL_READINGS,
  changeCells,
  countedCells,
  gatewayOf,
  NEWEST,
  SERIES,
  seriesKey,
  startCells,
  totalOf,
  windowCells,
} from './places.ts';
import { Rereads } from './rereads.ts';
import { type Pending, PendingSeries } from './series.ts';
import { ShardStarts } from './shard-starts.ts';
import { StallDetector } from './stall-detector.ts';
import { Devices, Numbers } from './summaries.ts';
import { type Window, windowOf } from './windows.ts';

/** How often statistics are written to the CRDT state. After a crash, readings since the last write are recounted from the buffer. */
export const FLUSH_INTERVAL_MS = 5_000;
const COMPACT_INTERVAL_MS = 60_000;
/** If a shard's newest counted receive time is this far ahead of a new one, mesh time was set back, and the new time replaces it. */
const SET_BACK_MS = HOUR_MS;
/** An idle gateway still flushes this often, so that the saved buffer position of its statistics does not expire. */
const IDLE_FLUSH_MS = HOUR_MS;
/**
 * The minimum time between flushes if no other gateway reads the statistics (`isUnobserved`). It skips every other periodic flush, since
 * each flush syncs several logs to disk.
 */
const LONE_FLUSH_MS = 1.5 * FLUSH_INTERVAL_MS;
/** How long after a restart the brokers may still send readings again. */
const REREADS_MS = HOUR_MS;
const LATE_MS = 60_000;
/** Limit on metrics across all sites. It exceeds the default `state.metricNamesMax`, so no device can crowd out another's. */
const SERIES_MAX = 5_000;

const DEVICES = new Column<DeviceRow, Pending<Devices>>(DeviceRow);
const HASH = new Column<DeviceRow, number>(DeviceRow);

export interface GathererOptions {
  /** A clock whose wallMs() returns mesh time; its monotonic time is the machine's. */
  clock: Clock;
  shared: Pick<SharedState, 'doc' | 'state' | 'isWhole'>;
  log: Logger;
  /** Returns the name in a device's MQTT topics, which a rename does not change. Devices are counted by it, so that none counts twice. */
  ownName?: (row: DeviceRow) => string;
  owns: (shard: number) => boolean;
  /** The buffer position after the newest record passed to `noteBatch`. */
  position: () => number;
  /** True if the site has no other gateway. Stall detection is then off, since no shard can move. */
  isAlone?: boolean;
  /** True if no other gateway reads these statistics. Idle flushes, which only show that this gateway is alive, are then skipped. */
  isUnobserved?: boolean;
}

/**
 * Aggregates this gateway's readings into statistics for each time window. Every few seconds it writes them to the CRDT state,
 * atomically with a record of how far it has counted.
 */
export class Gatherer {
  readonly #leftOut = { tooOld: 0, refused: 0 };
  readonly #options: GathererOptions;
  readonly #numbers = new PendingSeries(Numbers);
  readonly #devices = new PendingSeries(Devices);
  readonly #totals = new Map<string, Map<TotalName, number>>();
  readonly changes = new DeviceChanges();
  readonly #numbersByField = new WeakMap<Layout, Pending<Numbers>[]>();
  readonly #doubtful: DoubtfulReadings;
  readonly #counted: Counted;
  readonly #hasSaved: boolean;
  readonly #stallDetector: StallDetector;
  readonly #timers: Timer[] = [];
  readonly #starts: ShardStarts;
  /** By shard, the receive time up to which this gateway had counted readings before this process started. */
  readonly #beforeMs: readonly number[];
  #othersMs: readonly number[] = [];
  #takenOverMs: number[] = [];
  #rereads: Rereads | undefined;
  #isRefusing = false;
  #flushedMs = Number.NEGATIVE_INFINITY;
  /**
   * Whether an already counted reading was skipped since the last flush. If so, a flush must advance the saved buffer position,
   * or a restart would count that reading again.
   */
  #hasSkipped = false;
  /** The cached number of series. A flush or compaction counts them once, when it first meets a new series. */
  #seriesCount: number | undefined;
  #window: Window | undefined;

  constructor(options: GathererOptions) {
    const { shared, clock } = options;
    this.#options = options;
    this.#stallDetector = new StallDetector(clock);
    const told = decodeCounted(countedCells(shared).get(NEWEST));
    this.#hasSaved = told !== undefined;
    this.#counted = told ?? nothingCounted();
    this.#beforeMs = [...this.#counted.throughMs];
    this.#starts = new ShardStarts(startCells(shared), this.#beforeMs);
    this.#doubtful = new DoubtfulReadings({
      waitMs: options.isAlone ? 0 : 2 * FLUSH_INTERVAL_MS,
      takenOverMs: (shard) => this.#takenOverMs[shard] ?? Number.POSITIVE_INFINITY,
      othersMs: (shard) => this.#othersMs[shard] ?? 0,
      count: ({ shape, shard, tsMs, values }, receivedMs) => {
        if (options.owns(shard)) this.#noteThrough(shard, receivedMs);
        this.add(shape.device.site, 'readings');
        this.#count(shape, shard, tsMs, values, 0, clock.wallMs());
      },
    });
  }

  /** The buffer position of the first record not yet in the statistics saved at the last flush. Undefined if none were ever saved. */
  get countedPosition(): number | undefined {
    return this.#hasSaved ? this.#counted.position : undefined;
  }

  /** Counts what the statistics omit: readings older than a day, rejected CRDT writes, and values beyond the change-tracking limit. */
  get leftOut(): Record<'tooOld' | 'refused' | 'unfollowed', number> {
    return { ...this.#leftOut, unfollowed: this.changes.unfollowed };
  }

  start(): void {
    const { clock, isAlone } = this.#options;
    if (!isAlone) this.#stallDetector.start();
    // Saves a first buffer position now, since recovery after a crash starts from the saved one.
    if (!this.#hasSaved && this.#options.shared.isWhole) this.#saveCounted();
    this.#timers.push(
      repeat(clock, FLUSH_INTERVAL_MS, () => (this.#maySkipFlush() ? undefined : this.flush())),
      repeat(clock, COMPACT_INTERVAL_MS, () => this.compact()),
    );
    if (this.#rereads) this.#timers.push(clock.setTimer(REREADS_MS, () => (this.#rereads = undefined)));
  }

  /** Idempotent. */
  stop(): void {
    if (this.#timers.length === 0) return;
    for (const timer of this.#timers.splice(0)) timer.cancel();
    this.#stallDetector.stop();
    this.#readOthers();
    this.#doubtful.settle(Number.POSITIVE_INFINITY);
    this.flush();
  }

  /** Call with readings that have been written to the buffer. */
  noteBatch(batch: ReadingBatch, from = 0, to = batch.count): void {
    const { clock, owns } = this.#options;
    const nowMs = clock.wallMs();
    // If this process stalled recently, readings that queued meanwhile may have arrived at any time since the stall began.
    const stalledMs = this.#stallDetector.sinceMs();
    const { shapes, flags, tsMs, values, valueAt } = batch;
    let site = '';
    let readings = 0;
    for (let index = from; index < to; index++) {
      const shape = shapes[index] as Shape;
      if ((flags[index] as number) & FLAGS.known || this.#rereads?.take(batch, index)) {
        this.#hasSkipped ||= !shape.device.isProbe;
        continue;
      }
      const shard = batch.shard[index] as number;
      this.#starts.note(shard, tsMs[index] as number);
      const waitedMs = (flags[index] as number) & FLAGS.inherited ? batch.receivedMs[index] : stalledMs;
      if (waitedMs !== undefined || !owns(shard)) {
        this.#doubt(batch, index, { receivedMs: waitedMs ?? nowMs });
        continue;
      }
      if (shape.device.site !== site) {
        if (readings > 0) this.add(site, 'readings', readings);
        site = shape.device.site;
        readings = 0;
      }
      readings++;
      this.#noteThrough(shard, nowMs);
      this.#count(shape, shard, tsMs[index] as number, values, valueAt[index] as number, nowMs);
    }
    if (readings > 0) this.add(site, 'readings', readings);
  }

  /** Records the receive time of the shard's newest counted reading. Other gateways read it to avoid counting readings twice. */
  #noteThrough(shard: number, receivedMs: number): void {
    const { throughMs } = this.#counted;
    const knownMs = throughMs[shard] as number;
    if (receivedMs > knownMs || knownMs - receivedMs > SET_BACK_MS) throughMs[shard] = receivedMs;
  }

  /**
   * Call after a restart with each buffered reading that the saved statistics lack. The reading is added to the statistics later, unless
   * another gateway has counted it.
   */
  noteRecovered(batch: ReadingBatch, index: number): void {
    this.#doubt(batch, index, 'recovered');
  }

  /** Call before `start` with each buffered reading that a broker may deliver again, so that the duplicate is not counted. */
  expectAgain(batch: ReadingBatch, index: number): void {
    this.#rereads ??= new Rereads();
    this.#rereads.add(batch, index);
  }

  add(site: string, name: TotalName, amount = 1): void {
    const totals = this.#totals.get(site) ?? new Map<TotalName, number>();
    this.#totals.set(site, totals.set(name, (totals.get(name) ?? 0) + amount));
  }

  /** Call when shards move to other owners. */
  forget(shards: ReadonlySet<number>): void {
    this.changes.forget(shards);
  }

  /** Writes this gateway's statistics to the CRDT state. Skipped while that state is merging a large delta, which forbids writes. */
  flush(): void {
    const { shared, clock } = this.#options;
    if (!shared.isWhole) return;
    this.#flushedMs = clock.monotonicMs();
    this.#hasSkipped = false;
    this.#seriesCount = undefined;
    this.#readOthers();
    this.#doubtful.settle(clock.monotonicMs());
    // No flush while recovered readings are uncounted: it would save a position beyond them, and a second crash would lose them.
    if (this.#doubtful.hasRecovered) return;
    this.#numbers.flush((key, add) => this.#writeSeries(key, () => add(windowCells(shared, key))));
    this.#devices.flush((key, add) => this.#writeSeries(key, () => add(windowCells(shared, key))));
    for (const [site, totals] of this.#totals) {
      this.#totals.delete(site);
      this.#write(() => {
        for (const [name, amount] of totals) totalOf(shared, site, name).add(amount);
      });
    }
    this.#saveCounted();
    if (!this.#options.isAlone) this.#write(() => this.#starts.save());
  }

  #saveCounted(): void {
    const { shared, position } = this.#options;
    this.#counted.position = position();
    this.#write(() => countedCells(shared).set(NEWEST, encodeCounted(this.#counted)));
  }

  /** Flushes if the last flush is old. Call it before a query, which would otherwise report an idle gateway as offline. */
  refresh(): void {
    const { clock, isUnobserved } = this.#options;
    if (clock.monotonicMs() - this.#flushedMs >= (isUnobserved ? 1 : 2) * FLUSH_INTERVAL_MS) this.flush();
  }

  #maySkipFlush(): boolean {
    const { clock, isUnobserved = false } = this.#options;
    const isIdle = this.#totals.size === 0 && this.#doubtful.size === 0 && !this.#hasSkipped;
    return isUnobserved && clock.monotonicMs() - this.#flushedMs < (isIdle ? IDLE_FLUSH_MS : LONE_FLUSH_MS);
  }

  /** Publishes the change rankings and merges aged windows into coarser ones. Call it once a minute. */
  compact(): void {
    const { shared, clock } = this.#options;
    const nowMs = clock.wallMs();
    const changes = this.changes.snapshot(nowMs);
    if (!shared.isWhole) return;
    this.#seriesCount = undefined;
    for (const [key, devices] of changes) {
      this.#writeSeries(key, () => changeCells(shared, key).set(NEWEST, encodeChanges(devices)));
    }
    compactCells(shared, nowMs);
  }

  /** Adds one reading to the statistics. Its values begin at `values[at]`. */
  #count(shape: Shape, shard: number, tsMs: number, values: Float64Array, at: number, nowMs: number): void {
    const window = windowOf(tsMs, nowMs, this.#window);
    if (window === undefined) {
      this.#leftOut.tooOld++;
      return;
    }
    this.#window = window;
    const { device, layout, series, kinds, metricCount } = shape;
    const devices = DEVICES.get(device) ?? DEVICES.set(device, this.#devices.of(seriesKey(device.site, ALL_READINGS)));
    const hash =
      HASH.get(device) ??
      HASH.set(device, deviceName(device.site, this.#options.ownName?.(device) ?? device.device).hash | 0);
    devices.at(window).add(hash);
    // Only recent values enter the change ranking, since newer ones may have arrived before a late value.
    if (tsMs > nowMs - LATE_MS) this.changes.note(shape, shard, values, at, nowMs);
    const numbers = this.#numbersByField.get(layout) ?? [];
    if (numbers.length === 0) this.#numbersByField.set(layout, numbers);
    for (let field = 0; field < metricCount; field++) {
      if (kinds[field] !== 'number') continue;
      numbers[field] ??= this.#numbers.of(seriesKey(device.site, series[field]!.name));
      numbers[field]!.at(window).add(values[at + field] as number);
    }
  }

  #doubt(batch: ReadingBatch, index: number, doubt: Doubt): void {
    const shape = batch.shapes[index] as Shape;
    const at = batch.valueAt[index] as number;
    const values = batch.values.slice(at, at + shape.metricCount);
    const reading = { shape, shard: batch.shard[index] as number, tsMs: batch.tsMs[index] as number, values };
    this.#doubtful.add(reading, doubt, this.#options.clock.monotonicMs());
  }

  /** Reads, for each shard, when the site's other gateways took it over, and the receive time of the newest reading in their statistics. */
  #readOthers(): void {
    const { shared, owns } = this.#options;
    const own = gatewayOf(shared.state.replica);
    const newest = nothingCounted().throughMs;
    const takenOverMs: number[] = [];
    for (const { replica, value } of countedCells(shared).cells()) {
      const { site, name } = gatewayOf(replica);
      if (site !== own.site || name === own.name) continue;
      const through = decodeCounted(value)?.throughMs ?? [];
      const startMs = this.#doubtful.size > 0 ? this.#starts.of(replica) : [];
      through.forEach((ms, shard) => {
        newest[shard] = Math.max(ms, newest[shard] ?? 0);
        if (ms > (this.#counted.throughMs[shard] as number) && !owns(shard)) this.#starts.end(shard);
        if (ms > (this.#beforeMs[shard] as number) + SLACK_MS)
          takenOverMs[shard] = Math.min(startMs[shard] ?? 0, takenOverMs[shard] ?? Number.POSITIVE_INFINITY);
      });
    }
    this.#othersMs = newest;
    this.#takenOverMs = takenOverMs;
  }

  #writeSeries(key: string, write: () => void): void {
    const { state } = this.#options.shared;
    const isNew = state.doc(SERIES, key) === undefined;
    if (isNew) this.#seriesCount = (this.#seriesCount ?? [...state.docs(SERIES)].length) + 1;
    if (isNew && (this.#seriesCount as number) > SERIES_MAX) this.#leftOut.refused++;
    else this.#write(write);
  }

  /** Runs a CRDT write and logs the first of consecutive failures. Only the statistics are affected; readings are still stored. */
  #write(write: () => void): void {
    try {
      write();
      this.#isRefusing = false;
    } catch (error) {
      this.#leftOut.refused++;
      if (!this.#isRefusing) {
        const why = { code: codeOf(error), reason: messageOf(error) };
        this.#options.log.error(why, 'failed to write statistics to the CRDT state; readings are still stored');
      }
      this.#isRefusing = true;
    }
  }
}

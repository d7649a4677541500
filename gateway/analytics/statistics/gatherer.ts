import type { Logger } from 'pino';
import { codeOf, messageOf } from '../../../core/errors/index.ts';
import { type StampedReading, shardOfReading } from '../../../core/protocol/index.ts';
import { type Clock, repeat, type Timer } from '../../../core/time/index.ts';
import type { SharedState } from '../../cluster/crdt/index.ts';
import { encodeChanges } from './changes.ts';
import { compactCells } from './compact-cells.ts';
import { type Counted, decodeCounted, encodeCounted, nothingCounted } from './counted.ts';
import { DeviceChanges } from './device-changes.ts';
import { type Doubt, DoubtfulReadings } from './doubtful.ts';
import {
  ALL_READINGS,
  changeCells,
  countedCells,
  gatewayOf,
  NEWEST,
  SERIES,
  seriesKey,
  type TotalName,
  totalOf,
  windowCells,
} from './places.ts';
import { PendingSeries } from './series.ts';
import { StallDetector } from './stall-detector.ts';
import { Devices, Numbers } from './summaries.ts';
import { windowOf } from './windows.ts';

/** Between two versions of the cells; a gateway that dies leaves so much to others to count. */
export const FLUSH_INTERVAL_MS = 5_000;
const COMPACT_INTERVAL_MS = 60_000;
/** A mark this far ahead of a receive time dates from before mesh time was set back. */
const SET_BACK_MS = 3_600_000;
const LATE_MS = 60_000;
/** Metrics of all sites together; above the default `state.metricNamesMax`, so that no device can crowd out another's. */
const SERIES_MAX = 5_000;

export interface GathererOptions {
  /** Monotonic time is the machine's, wall time that of the mesh. */
  clock: Clock;
  shared: Pick<SharedState, 'doc' | 'state' | 'isWhole'>;
  log: Logger;
  /** Whether devices of a shard are this gateway's to count. */
  owns: (shard: number) => boolean;
  /** Behind the newest record of the buffer that `note` was called for. */
  position: () => number;
}

/**
 * Gathers the statistics of the readings that a gateway takes in, and puts them into its own cells of the shared state every few seconds,
 * together with how far it has counted: both are on the disk, or neither.
 */
export class Gatherer {
  readonly #leftOut = { tooOld: 0, refused: 0 };
  readonly #options: GathererOptions;
  readonly #numbers = new PendingSeries(Numbers);
  readonly #devices = new PendingSeries(Devices);
  readonly #totals = new Map<string, Map<TotalName, number>>();
  readonly #changes = new DeviceChanges();
  readonly #doubtful: DoubtfulReadings;
  readonly #counted: Counted;
  readonly #hasTold: boolean;
  readonly #stallDetector: StallDetector;
  readonly #timers: Timer[] = [];
  #othersMs: readonly number[] = [];
  #isRefusing = false;

  constructor(options: GathererOptions) {
    const { shared, clock } = options;
    this.#options = options;
    this.#stallDetector = new StallDetector(clock);
    const told = decodeCounted(countedCells(shared).get(NEWEST));
    this.#hasTold = told !== undefined;
    this.#counted = told ?? nothingCounted();
    const before = [...this.#counted.throughMs];
    this.#doubtful = new DoubtfulReadings({
      waitMs: 2 * FLUSH_INTERVAL_MS,
      ownMs: (shard) => before[shard] ?? 0,
      othersMs: (shard) => this.#othersMs[shard] ?? 0,
      count: (reading, receivedMs) => {
        this.#noteThrough(reading, receivedMs);
        this.#count(reading, clock.wallMs());
      },
    });
  }

  /** What the buffer has from here on was not counted before the gateway was stopped. Undefined when it has never told. */
  get countedPosition(): number | undefined {
    return this.#hasTold ? this.#counted.position : undefined;
  }

  /** What the statistics lack: readings older than a day, metrics too many, and values of devices whose changes are not followed. */
  get leftOut(): Record<'tooOld' | 'refused' | 'unfollowed', number> {
    return { ...this.#leftOut, unfollowed: this.#changes.unfollowed };
  }

  start(): void {
    const { clock } = this.#options;
    this.#stallDetector.start();
    this.#timers.push(
      repeat(clock, FLUSH_INTERVAL_MS, () => this.flush()),
      repeat(clock, COMPACT_INTERVAL_MS, () => this.compact()),
    );
  }

  /** Safe twice. */
  stop(): void {
    if (this.#timers.length === 0) return;
    for (const timer of this.#timers.splice(0)) timer.cancel();
    this.#stallDetector.stop();
    this.#doubtful.settle(Number.POSITIVE_INFINITY);
    this.flush();
  }

  /** A reading that is in the buffer now, and was not before. `keptMs`: when it came, if this gateway stood by for its owner then. */
  note(reading: StampedReading, keptMs?: number): void {
    const { clock, owns } = this.#options;
    // What waited while it stood still came at any time since.
    const waitedMs = keptMs ?? this.#stallDetector.sinceMs();
    if (waitedMs === undefined && owns(shardOfReading(reading))) {
      const nowMs = clock.wallMs();
      this.#noteThrough(reading, nowMs);
      this.#count(reading, nowMs);
    } else {
      this.#doubt(reading, { receivedMs: waitedMs ?? clock.wallMs() });
    }
  }

  /** What came for the shard until then is counted here; others are told so. */
  #noteThrough(reading: StampedReading, receivedMs: number): void {
    const shard = shardOfReading(reading);
    const { throughMs } = this.#counted;
    if (!this.#options.owns(shard)) return;
    const knownMs = throughMs[shard] ?? 0;
    throughMs[shard] = knownMs - receivedMs > SET_BACK_MS ? receivedMs : Math.max(receivedMs, knownMs);
  }

  /** A reading that was in the buffer before the gateway was stopped, and that it has not told of. */
  noteRecovered(reading: StampedReading): void {
    this.#doubt(reading, 'recovered');
  }

  /** Adds to what is counted for ever. */
  add(site: string, name: TotalName, amount = 1): void {
    const totals = this.#totals.get(site) ?? new Map<TotalName, number>();
    this.#totals.set(site, totals.set(name, (totals.get(name) ?? 0) + amount));
  }

  /** The shards have other owners. */
  forget(shards: ReadonlySet<number>): void {
    this.#changes.forget(shards);
  }

  /** Writes the next version of the own cells. While the state takes in a large difference it waits: nothing may be written then. */
  flush(): void {
    const { shared, clock, position } = this.#options;
    if (!shared.isWhole) return;
    this.#othersMs = this.#throughOfOthers();
    this.#doubtful.settle(clock.monotonicMs());
    this.#numbers.flush((key, add) => this.#writeSeries(key, () => add(windowCells(shared, key))));
    this.#devices.flush((key, add) => this.#writeSeries(key, () => add(windowCells(shared, key))));
    for (const [site, totals] of this.#totals) {
      this.#totals.delete(site);
      this.#write(() => {
        for (const [name, amount] of totals) totalOf(shared, site, name).add(amount);
      });
    }
    this.#counted.position = position();
    this.#write(() => countedCells(shared).set(NEWEST, encodeCounted(this.#counted)));
  }

  /** To be called once a minute. */
  compact(): void {
    const { shared, clock } = this.#options;
    const nowMs = clock.wallMs();
    const changes = this.#changes.look(nowMs);
    if (!shared.isWhole) return;
    for (const [key, devices] of changes) {
      this.#writeSeries(key, () => changeCells(shared, key).set(NEWEST, encodeChanges(devices)));
    }
    compactCells(shared, nowMs);
  }

  #count(reading: StampedReading, nowMs: number): void {
    const { site, device, tsMs, metrics } = reading;
    this.add(site, 'readings');
    const window = windowOf(tsMs, nowMs);
    if (window === undefined) {
      this.#leftOut.tooOld++;
      return;
    }
    this.#devices.at(seriesKey(site, ALL_READINGS), window).add(site, device);
    for (const metric in metrics) {
      const value = metrics[metric];
      if (typeof value !== 'number') continue;
      const key = seriesKey(site, metric);
      this.#numbers.at(key, window).add(value);
      // What comes late was so before what came in between.
      if (tsMs > nowMs - LATE_MS) this.#changes.note(key, reading, value, nowMs);
    }
  }

  #doubt(reading: StampedReading, doubt: Doubt): void {
    this.#doubtful.add(reading, doubt, this.#options.clock.monotonicMs());
  }

  /** When the newest reading of each shard came that another gateway of the site has counted. */
  #throughOfOthers(): number[] {
    const { shared } = this.#options;
    const own = gatewayOf(shared.state.replica);
    const newest = nothingCounted().throughMs;
    for (const { replica, value } of countedCells(shared).cells()) {
      const { site, name } = gatewayOf(replica);
      if (site !== own.site || name === own.name) continue;
      const through = decodeCounted(value)?.throughMs ?? [];
      for (const [shard, ms] of through.entries()) newest[shard] = Math.max(ms, newest[shard] ?? 0);
    }
    return newest;
  }

  #writeSeries(key: string, write: () => void): void {
    const { state } = this.#options.shared;
    const isNew = state.doc(SERIES, key) === undefined;
    if (isNew && [...state.docs(SERIES)].length >= SERIES_MAX) this.#leftOut.refused++;
    else this.#write(write);
  }

  /** What the state refuses is lost to the statistics; the readings are stored all the same. */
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

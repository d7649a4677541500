import { hash } from 'node:crypto';
import type { Logger } from 'pino';
import { messageOf } from '../../../core/base/errors/index.ts';
import { inSlices } from '../../../core/base/structures/index.ts';
import { type Clock, delay } from '../../../core/base/time/index.ts';
import type { OutputDescriptor } from '../../../core/clients/store-client/index.ts';
import { ALL_TIME, type Calibration, type Source, type Tariff } from '../../../core/history/index.ts';
import { type DeviceLabel, isFieldName, isMeshName } from '../../../core/protocol/index.ts';
import type { DeviceEntry } from '../../devices/registry/index.ts';
import { isHeldState } from '../../devices/registry/quantity.ts';
import type { TimeSeriesStore } from '../../outputs/index.ts';
import { sensorPoints } from './points.ts';
import { sensorsOf, withRescaled } from './sensors.ts';

/**
 * Each device adds `perDevice` to the pause between checks for changes, so a large site is checked less often. An unchanged sensor list is
 * written again after `rewrite`, so that the store's retention does not delete it.
 */
const INTERVAL_MS = { settle: 2_000, check: 60_000, perDevice: 100, lookup: 3_600_000, rewrite: 6 * 3_600_000 };
/** Lists at most this many devices per site, in name order. A larger site is too large for a chart of all devices anyway. */
const DEVICES_MAX = 5_000;
/** A check is postponed if this many devices join within `INTERVAL_MS.settle`, since it would slow them down and be outdated at once. */
const FLOOD_DEVICES = 1_000;
const LOOKUPS_PER_CHECK = 250;
const LOOKUPS_PER_QUERY = 25;
const LOOKUP_BACKOFF = 4;
const BATCH_POINTS = 1_000;
/** Matches the stored fields that are not listed as sensors: a reading's header fields, text values and values before calibration. */
const NO_METRIC = /^(?:seq|boot|tq|.*_text|.*~raw)$/;

export interface SensorListOptions {
  site: string;
  /** Includes the devices of linked sites. */
  names: () => Iterable<{ site: string; device: string }>;
  deviceCount?: () => number;
  entryIn: (site: string, device: string) => DeviceEntry | undefined;
  labels: { isLoaded: boolean; labelOf: (device: string) => DeviceLabel | undefined };
  /** `tariff` and `calibrations` cover only this site, not connected sites. */
  tariff?: () => Tariff;
  calibrations?: (device: string, metric: string) => Calibration[];
  source: Pick<Source, 'devices' | 'fields' | 'fieldsOfEach' | 'rows'>;
  outputs: { store: Pick<TimeSeriesStore, 'write'>; descriptor: OutputDescriptor }[];
  clock: Clock;
  log: Logger;
}

/** Keeps the list of sensors in each output up to date. */
export class SensorListWriter {
  readonly #options: SensorListOptions;
  readonly #written = new Map<string, { digest: string; atMs: number }>();
  #stored = new Map<string, { metrics: string[]; analog?: string[]; dueMs: number; pauseMs?: number }>();
  #woken = new AbortController();

  constructor(options: SensorListOptions) {
    this.#options = options;
  }

  /** Checks for changes within seconds, and looks these devices up in the store again. */
  wake(devices: readonly string[] = []): void {
    for (const device of devices) this.#stored.delete(device);
    this.#woken.abort();
  }

  /** Never rejects. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock, labels, deviceCount = () => 0 } = this.#options;
    for (let pauseMs = INTERVAL_MS.settle; ; pauseMs = Math.min(2 * pauseMs, INTERVAL_MS.check)) {
      const before = deviceCount();
      await delay(clock, INTERVAL_MS.settle, signal);
      if (deviceCount() - before >= FLOOD_DEVICES) await delay(clock, INTERVAL_MS.check, signal);
      if (signal.aborted) return;
      if (this.#woken.signal.aborted) [this.#woken, pauseMs] = [new AbortController(), INTERVAL_MS.settle];
      const count = (labels.isLoaded && (await this.#check(signal).catch(this.#report))) || 0;
      await delay(clock, pauseMs + count * INTERVAL_MS.perDevice, AbortSignal.any([signal, this.#woken.signal]));
    }
  }

  /** Resolves with the number of devices. */
  async #check(signal: AbortSignal): Promise<number> {
    const { site: ownSite, names, entryIn, labels, outputs, clock, log } = this.#options;
    await this.#lookUp().catch(this.#report);
    let count = 0;
    const bySite = new Map<string, string[]>([[ownSite, []]]);
    for await (const slice of inSlices(names()))
      for (const { site, device } of slice) bySite.getOrInsert(site, []).push(device);
    for (const [site, live] of bySite) {
      const stored = site === ownSite ? this.#stored : undefined;
      const devices = [...new Set([...live, ...(stored?.keys() ?? [])])].sort();
      const sensors: ReturnType<typeof sensorsOf> = [];
      for await (const slice of inSlices(devices.slice(0, DEVICES_MAX))) {
        for (const name of slice) {
          const { metrics, analog } = stored?.get(name) ?? {};
          for (const sensor of sensorsOf(name, entryIn(site, name), stored && labels.labelOf(name), metrics, analog)) {
            const calibrations = (stored && this.#options.calibrations?.(name, sensor.metric)) ?? [];
            sensors.push(withRescaled(sensor, [{ ...ALL_TIME, calibrations }]));
          }
        }
      }
      count += devices.length;
      const tariff = stored && this.#options.tariff?.();
      const [digest, atMs] = [hash('sha1', JSON.stringify([sensors, tariff])), clock.wallMs()];
      const writes = outputs.map(async ({ store, descriptor }, index) => {
        const last = this.#written.get(`${index} ${site}`);
        // Uses wall time, since dashboards and retention find the list by its timestamp, also after a clock step.
        const isCurrent = last?.digest === digest && atMs >= last.atMs && atMs < last.atMs + INTERVAL_MS.rewrite;
        if (isCurrent || (last === undefined && sensors.length === 0)) return;
        const points = sensorPoints(site, sensors, Math.floor(atMs / 1_000), descriptor, tariff);
        for (let at = 0; at < points.length; at += BATCH_POINTS) {
          const [rejected] = (await store.write(points.slice(at, at + BATCH_POINTS), signal)).rejected;
          if (rejected) log.warn({ reason: rejected.reason }, 'the store rejected a part of the sensor list');
        }
        this.#written.set(`${index} ${site}`, { digest, atMs });
      });
      await Promise.all(writes.map((write) => write.catch(this.#report)));
    }
    return count;
  }

  /** Refreshes `#stored` with the devices and metrics in the store. Imports bypass live ingestion, so only the store knows of theirs. */
  async #lookUp(): Promise<void> {
    const { source, clock, site, entryIn } = this.#options;
    const names = (await source.devices()).filter(isMeshName).sort().slice(0, DEVICES_MAX);
    this.#stored = new Map(names.map((name) => [name, this.#stored.get(name) ?? { metrics: [], dueMs: 0 }]));
    const due = [...this.#stored].filter(([, { dueMs }]) => dueMs <= clock.monotonicMs());
    due.sort(([, a], [, b]) => a.dueMs - b.dueMs);
    // Query first for the devices that exist only in the store. They have no live entry, so only this query can find their metrics.
    const { imported = [], live = [] } = Object.groupBy(due, ([name]) => (entryIn(site, name) ? 'live' : 'imported'));
    const chosen = [...imported, ...live].slice(0, LOOKUPS_PER_CHECK);
    let batch: Map<string, Map<string, boolean>> | undefined;
    for (const [at, [name, known]] of chosen.entries()) {
      if (at % LOOKUPS_PER_QUERY === 0) {
        const next = chosen.slice(at, at + LOOKUPS_PER_QUERY).map(([each]) => each);
        // A store that refuses so large a query is asked for each device.
        batch = await source.fieldsOfEach?.(next).catch(this.#report);
      }
      const fields = [...(batch?.get(name) ?? (await source.fields(name)))];
      known.metrics = fields.flatMap(([field, isNumber]) =>
        isNumber && isFieldName(field) && !NO_METRIC.test(field) ? field : [],
      );
      known.analog = await this.#analogOf(name, known.metrics).catch(() => []);
      // A device that exists only in the store may be in the middle of an import, with metrics still to appear. It is therefore looked up
      // again soon, and then at growing intervals.
      const pauseMs = entryIn(site, name) ? INTERVAL_MS.lookup : LOOKUP_BACKOFF * (known.pauseMs ?? INTERVAL_MS.settle);
      known.pauseMs = Math.min(pauseMs, INTERVAL_MS.lookup);
      known.dueMs = clock.monotonicMs() + known.pauseMs * Math.ceil(names.length / LOOKUPS_PER_CHECK);
    }
  }

  /**
   * The metrics that are named like on/off states, such as `valve_open`, but have values besides 0 and 1 in their first page of readings.
   */
  async #analogOf(device: string, metrics: string[]): Promise<string[]> {
    const fields = metrics.filter((metric) => isHeldState(metric, 0));
    for await (const rows of fields.length === 0 ? [] : this.#options.source.rows({ ...ALL_TIME, device, fields }))
      return fields.filter((_, at) => rows.some((row) => ![0, 1].includes(Number(row[at + 1]))));
    return [];
  }

  readonly #report = (error: unknown): undefined =>
    void this.#options.log.debug({ reason: messageOf(error) }, 'failed to update the sensor list; retrying');
}

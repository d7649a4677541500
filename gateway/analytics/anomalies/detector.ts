import { type Alert, deviceKey, type StampedReading, shardOfReading } from '../../../core/protocol/index.ts';
import { isWarm } from './forecast.ts';
import { type Series, startSeries, step } from './series.ts';

export interface DetectorOptions {
  /** Who says it. */
  by: string;
  /** The metrics that are watched, each with the smallest deviation that is worth a word, in its own unit. */
  metrics: Readonly<Record<string, number>>;
  /** Devices that are watched at most; further ones are not, and counted. */
  devicesMax: number;
  onAlert: (site: string, device: string, alert: Alert) => void;
}

interface Watched {
  shard: number;
  lastMs: number;
  series: Map<string, Series>;
}

const SERIES_PER_DEVICE_MAX = 256;
const CACHED_NAMES_MAX = 4_096;
/** These jump by design. */
const SETPOINT = /target|set_?point/i;

/** What is unusual in the readings of many devices, for each metric by itself. */
export class Detector {
  readonly #options: DetectorOptions;
  readonly #metrics: ReadonlyMap<string, number>;
  readonly #noiseFloors = new Map<string, number | null>();
  readonly #devices = new Map<string, Watched>();
  /** Readings of devices that are beyond the bound. */
  unwatched = 0;
  /** Alerts that were raised. */
  alerts = 0;

  constructor(options: DetectorOptions) {
    this.#options = options;
    this.#metrics = new Map(Object.entries(options.metrics));
  }

  get devices(): number {
    return this.#devices.size;
  }

  note({ site, device, shard, tsMs, metrics }: StampedReading): void {
    if (this.#metrics.size === 0) return;
    const watched = this.#watched(site, device, shard);
    // What comes late, as after an outage, would look like a jump there and one back.
    if (watched === undefined || tsMs < watched.lastMs) return;
    watched.lastMs = tsMs;
    for (const metric in metrics) {
      const value = metrics[metric];
      const scaleMin = this.#noiseFloorOf(metric);
      if (typeof value !== 'number' || scaleMin === null) continue;
      const series = watched.series.get(metric);
      if (series === undefined) {
        if (watched.series.size < SERIES_PER_DEVICE_MAX) watched.series.set(metric, startSeries(value));
        continue;
      }
      const event = step(series, value, tsMs, scaleMin);
      if (event === undefined) continue;
      if (event.state === 'open') this.alerts++;
      const { expected, deviations } = event;
      const alert = { metric, ...event, expected: rounded(expected), deviations: rounded(deviations) };
      this.#options.onAlert(site, device, { ...alert, by: this.#options.by });
    }
  }

  /** The open anomaly of a device, in one metric or any. Undefined while the detector has not learned what is normal. */
  anomalyOf(site: string, device: string, metric?: string): { metric: string; value: number } | 'normal' | undefined {
    let verdict: 'normal' | undefined;
    for (const [name, { alert, forecast }] of this.#devices.get(deviceKey(site, device))?.series ?? []) {
      if (metric !== undefined && name !== metric) continue;
      if (alert !== undefined) return { metric: name, value: alert.last.value };
      if (isWarm(forecast)) verdict = 'normal';
    }
    return verdict;
  }

  monitors(metric: string): boolean {
    return this.#noiseFloorOf(metric) !== null;
  }

  /** These shards have other owners, who learn anew. */
  forget(shards: ReadonlySet<number>): void {
    for (const [key, { shard }] of this.#devices) if (shards.has(shard)) this.#devices.delete(key);
  }

  /** `air.temperature` and `temperature_2` are monitored like `temperature`. Null for a metric that is not monitored. */
  #noiseFloorOf(metric: string): number | null {
    const cached = this.#noiseFloors.get(metric);
    if (cached !== undefined) return cached;
    const quantity = SETPOINT.test(metric) ? metric : metric.replace(/[_.]\d+$/, '').replace(/^.*[./]/, '');
    const floor = this.#metrics.get(metric) ?? this.#metrics.get(quantity) ?? null;
    if (this.#noiseFloors.size >= CACHED_NAMES_MAX) this.#noiseFloors.clear();
    this.#noiseFloors.set(metric, floor);
    return floor;
  }

  #watched(site: string, device: string, shard: number | undefined): Watched | undefined {
    const key = deviceKey(site, device);
    const known = this.#devices.get(key);
    if (known !== undefined) return known;
    if (this.#devices.size >= this.#options.devicesMax) {
      this.unwatched++;
      return undefined;
    }
    const watched = {
      shard: shardOfReading({ site, device, shard }),
      lastMs: Number.NEGATIVE_INFINITY,
      series: new Map(),
    };
    this.#devices.set(key, watched);
    return watched;
  }
}

function rounded(value: number): number {
  return Math.round(value * 1_000) / 1_000;
}

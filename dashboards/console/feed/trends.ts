import { type Clock, DAY_MS, waitAtMost } from '../../../core/base/time/index.ts';
import { trendMetricOf } from '../model/metric-order.ts';
import { Spark } from '../model/spark.ts';
import type { DeviceRow } from '../model/types.ts';
import { Lingering } from './demand.ts';
import type { StoreReader } from './store.ts';

/** Time ranges to query in turn: the first covers a sparkline; the second suits devices that report less often. */
const RANGES = [
  { spanMs: 480_000, bucketMs: 1_000 },
  { spanMs: DAY_MS, bucketMs: 60_000 },
];
const BUCKETS_MIN = 3;
/** How long a request waits for the store. Sparklines that load later reach the page through its event stream. */
const WAIT_MS = 1_000;

export interface TrendsOptions {
  site: string;
  store: Pick<StoreReader, 'buckets'>;
  clock: Clock;
}

interface Trend {
  device: string;
  metric: string;
  spark: Spark;
  /** The wall time of the last reading in `spark`. */
  lastSeenMs: number;
  isRequested?: true;
}

/** The sparklines of the devices that pages show. Each is read from the store once, and then grows with the readings that are shown. */
export class Trends {
  readonly #options: TrendsOptions;
  readonly #trends: Lingering<Trend>;

  constructor(options: TrendsOptions) {
    [this.#options, this.#trends] = [options, new Lingering(options.clock)];
  }

  sparkOf(row: DeviceRow): DeviceRow['spark'] {
    const trend = this.#trendOf(row);
    const values = trend?.spark.values() ?? [];
    return trend && values.length > 1 ? { metric: trend.metric, values } : null;
  }

  /** Reads the sparklines that are new, waiting at most WAIT_MS, and returns whether there were any. Never rejects. */
  async load(rows: readonly DeviceRow[]): Promise<boolean> {
    const wanted = rows.flatMap((row) => this.#trendOf(row) ?? []).filter(({ isRequested }) => !isRequested);
    if (wanted.length === 0) return false;
    for (const trend of wanted) trend.isRequested = true;
    // Store errors are ignored: live readings then build the sparklines, and the overview page reports the outage.
    await waitAtMost(this.#options.clock, WAIT_MS, this.#read(wanted)).catch(() => {});
    return true;
  }

  #trendOf(row: DeviceRow): Trend | undefined {
    const { id: device, lastSeenMs } = row;
    const metric = trendMetricOf(row)?.metric;
    if (metric === undefined || lastSeenMs === null) return undefined;
    const trend = this.#trends.use(`${device} ${metric}`, () => ({
      device,
      metric,
      spark: new Spark(),
      lastSeenMs: 0,
    }));
    const value = row.values[metric];
    if (lastSeenMs <= trend.lastSeenMs) return trend;
    trend.lastSeenMs = lastSeenMs;
    if (typeof value === 'number' && !row.older?.includes(metric)) trend.spark.add(value, this.#monotonic(lastSeenMs));
    return trend;
  }

  async #read(trends: readonly Trend[]): Promise<void> {
    const { site, store } = this.#options;
    for (const trend of trends) {
      for (const { spanMs, bucketMs } of RANGES) {
        // Adds 1 ms to include the last reading, since a range's end is exclusive.
        const [{ device, metric }, toMs] = [trend, Math.floor(trend.lastSeenMs) + 1];
        const buckets = await store.buckets(
          { site, device, metric, fromMs: Math.max(0, toMs - spanMs), toMs },
          bucketMs,
        );
        if (buckets.length < 2) continue;
        trend.spark = new Spark();
        for (const { startMs, mean } of buckets) trend.spark.add(mean, this.#monotonic(startMs));
        if (buckets.length >= BUCKETS_MIN) break;
      }
    }
  }

  #monotonic(wallMs: number): number {
    const { clock } = this.#options;
    return clock.monotonicMs() - clock.wallMs() + wallMs;
  }
}

import { type Clock, DAY_MS, waitAtMost } from '../../../core/time/index.ts';
import type { DeviceTable } from '../model/devices.ts';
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
  devices: DeviceTable;
  clock: Clock;
}

/** Backfills sparklines from the store after the console was idle, once per device. */
export class Trends {
  readonly #options: TrendsOptions;
  /** The metric that was requested for each device. */
  readonly #requested = new Map<string, string | undefined>();

  constructor(options: TrendsOptions) {
    this.#options = options;
  }

  /** Makes every device's sparkline load again. Call it when the console has missed readings. */
  reset(): void {
    this.#requested.clear();
  }

  /**
   * Loads the sparklines of these devices from the store, waiting at most WAIT_MS. Never rejects. Does nothing while the device list is
   * loading: a page then shows other devices at each update, and their queries would delay the list. Open pages call it again.
   */
  async load(ids: readonly string[]): Promise<void> {
    const { devices, clock } = this.#options;
    if (devices.isLoading) return;
    const wanted = ids.filter((id) => this.#requested.get(id) !== devices.trendSource(id)?.metric);
    if (wanted.length === 0) return;
    for (const id of wanted) this.#requested.set(id, devices.trendSource(id)?.metric);
    // Store errors are ignored: live readings then build the sparklines, and the overview page reports the outage.
    await waitAtMost(clock, WAIT_MS, this.#read(wanted)).catch(() => {});
  }

  async #read(ids: readonly string[]): Promise<void> {
    const { site, store, devices } = this.#options;
    for (const device of ids) {
      const source = devices.trendSource(device);
      if (source === undefined) continue;
      for (const { spanMs, bucketMs } of RANGES) {
        // Adds 1 ms to include the last reading, since a range's end is exclusive.
        const toMs = Math.floor(source.lastSeenMs) + 1;
        const range = { site, device, metric: source.metric, fromMs: Math.max(0, toMs - spanMs), toMs };
        const buckets = await store.buckets(range, bucketMs);
        devices.restoreTrend(device, buckets);
        if (buckets.length >= BUCKETS_MIN) break;
      }
    }
  }
}

import type { Sees } from '../../../core/auth/index.ts';
import { periodsOf } from '../../../core/history/periods.ts';
import { AUTOMATIONS } from '../../../core/operations/automations.ts';
import { bucketStart, type Clock } from '../../../core/time/index.ts';
import type { DeviceTable } from '../model/devices.ts';
import { trendMetricOf } from '../model/metric-order.ts';
import type { DeviceDay, TileData } from '../model/types.ts';
import type { GatewayClient } from './gateways.ts';
import type { SettingsFeed } from './settings.ts';
import type { StoreReader } from './store.ts';

/** Midnight in every time zone falls on a quarter of an hour. */
const BUCKET_MS = 900_000;
const TREND_MS = 86_400_000;

export interface TileSources {
  site: string;
  devices: DeviceTable;
  store: Pick<StoreReader, 'extremes'>;
  gateways: Pick<GatewayClient, 'read'>;
  settings?: Pick<SettingsFeed, 'current' | 'refresh'>;
  clock: Clock;
}

/** Builds the data of device tiles. The device table must be in use (`Demand.use`). */
export class Tiles {
  readonly #sources: TileSources;
  #timeZone: string | undefined;

  constructor(sources: TileSources) {
    this.#sources = sources;
  }

  /** Omits unknown devices. While the store or the site's time zone is unavailable, the tiles have no `day`. */
  async of(ids: readonly string[], sees?: Sees): Promise<TileData[]> {
    const { devices, clock } = this.#sources;
    const now = { wallMs: clock.wallMs(), monotonicMs: clock.monotonicMs() };
    const tiles = [...new Set(ids)].flatMap((id) => devices.row(id, now, sees) ?? []).map((row): TileData => ({ row }));
    const byMetric = Map.groupBy(tiles, ({ row }) => {
      const { metric, kind } = trendMetricOf(row) ?? {};
      return kind === 'gauge' ? metric : undefined;
    });
    // The overview reports an outage, and the tiles still have their live values.
    await this.#addDays(byMetric, Math.floor(now.wallMs)).catch(() => {});
    return tiles;
  }

  async #addDays(byMetric: Map<string | undefined, TileData[]>, nowMs: number): Promise<void> {
    const { site, store, gateways, settings } = this.#sources;
    await settings?.refresh();
    // A gateway of release 0.3.0 has no settings, and names its zone only with the automations.
    this.#timeZone = settings?.current?.timeZone ?? this.#timeZone ?? (await gateways.read(AUTOMATIONS.view)).timeZone;
    const today = periodsOf('1d', this.#timeZone).at(nowMs);
    const fromMs = Math.min(today.fromMs, bucketStart(nowMs - TREND_MS, BUCKET_MS));
    for (const [metric, tiles] of byMetric) {
      if (metric === undefined) continue;
      const ids = tiles.map(({ row }) => row.id);
      const found = await store.extremes({ site, metric, fromMs, toMs: nowMs }, ids, BUCKET_MS);
      for (const tile of tiles) {
        const buckets = found.get(tile.row.id) ?? [];
        const day: DeviceDay = { metric, ...today, trend: buckets.map(({ mean }) => mean) };
        const sinceMidnight = buckets.filter(({ startMs }) => startMs >= today.fromMs);
        if (sinceMidnight.length > 0) {
          day.low = Math.min(...sinceMidnight.map(({ min }) => min));
          day.high = Math.max(...sinceMidnight.map(({ max }) => max));
        }
        tile.day = day;
      }
    }
  }
}

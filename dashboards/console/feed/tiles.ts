import type { Clock } from '../../../core/base/time/index.ts';
import { readEvents, type TimeRange } from '../../../core/history/index.ts';
import { periodsOf } from '../../../core/history/periods.ts';
import { EXPORT } from '../../../core/operations/export.ts';
import type { SiteDevice } from '../../../core/operations/sites.ts';
import { mainCountersOf, trendMetricOf } from '../model/metric-order.ts';
import type { DeviceDay, DeviceRow, TileData } from '../model/types.ts';
import type { GatewayClient } from './gateways.ts';
import type { SettingsFeed } from './settings.ts';
import type { StoreReader } from './store.ts';

/** Midnight in every time zone falls on a quarter of an hour. */
const BUCKET_MS = 900_000;
const TREND_MS = 86_400_000;
const EXPORT_MS_MAX = 30_000;

export type UnitChangeOf = (device: string, metric: string) => Required<SiteDevice>['unitChanges'][number] | undefined;

export interface TileSources {
  site: string;
  /** Set if `site` is a connected site of this hub. */
  connected?: { timeZone: string | undefined; unitChangeOf: UnitChangeOf };
  store: Pick<StoreReader, 'extremes'>;
  gateways: Pick<GatewayClient, 'open'>;
  settings?: Pick<SettingsFeed, 'current' | 'refresh'>;
  clock: Clock;
}

/** Builds the data of device tiles. */
export class Tiles {
  readonly #sources: TileSources;

  constructor(sources: TileSources) {
    this.#sources = sources;
  }

  /**
   * Builds a tile for each row. `parts` selects what to add to its live values: today's history (`day`) and
   * today's consumption (`amounts`). Both are omitted while the store or the site's time zone is unavailable.
   */
  async of(rows: readonly DeviceRow[], parts: ('day' | 'amounts')[] = ['day', 'amounts']): Promise<TileData[]> {
    const tiles = rows.map((row): TileData => ({ row }));
    const nowMs = Math.floor(this.#sources.clock.wallMs());
    const today = await this.#dayAt(nowMs);
    if (today === undefined) return tiles;
    // The overview reports an outage, and the tiles still have their live values.
    await Promise.allSettled([
      parts.includes('day') && this.#addDays(tiles, today, nowMs),
      parts.includes('amounts') && this.#addAmounts(tiles, today),
    ]);
    return tiles;
  }

  async #dayAt(nowMs: number): Promise<TimeRange | undefined> {
    const { connected, settings } = this.#sources;
    await settings?.refresh();
    const timeZone = (connected ?? settings?.current)?.timeZone;
    return timeZone === undefined ? undefined : periodsOf('1d', timeZone).at(nowMs);
  }

  /**
   * Adds the consumption in a time range to all tiles, with one request to the gateway's export API. It needs no permission check, since
   * each tile gets only the counters in its `row`, which already omits the metrics that the user may not see.
   */
  async #addAmounts(tiles: TileData[], { fromMs, toMs }: TimeRange): Promise<void> {
    const wanted = tiles.flatMap((tile) =>
      mainCountersOf(tile.row).map((metric) => ({ tile, device: tile.row.id, metric })),
    );
    if (wanted.length === 0) return;
    const [device, metric] = [wanted.map((each) => each.device), wanted.map((each) => each.metric)];
    const [from, to] = [fromMs, toMs].map((timeMs) => new Date(timeMs).toISOString());
    const site = this.#sources.connected && this.#sources.site;
    const body = { site, device, metric, from, to, every: '1d', counter: true };
    const response = await this.#sources.gateways.open(EXPORT.readings, {
      body,
      signal: AbortSignal.timeout(EXPORT_MS_MAX),
    });
    for await (const event of readEvents(response)) {
      for (const [startMs, device, metric, , , , , amount, unit, notes] of event.type === 'rows' ? event.rows : []) {
        const tile = wanted.find((each) => each.device === device && each.metric === metric)?.tile;
        if (unit !== (this.#sources.connected?.unitChangeOf(device, metric)?.unit ?? unit)) continue;
        if (tile && startMs === fromMs && typeof amount === 'number')
          tile.amounts = [...(tile.amounts ?? []), { metric, amount, notes: String(notes), toMs }];
      }
    }
  }

  async #addDays(all: TileData[], today: TimeRange, nowMs: number): Promise<void> {
    const { site, store, connected } = this.#sources;
    const byMetric = Map.groupBy(all, ({ row }) => {
      const { metric, kind } = trendMetricOf(row) ?? {};
      return kind === 'gauge' ? metric : undefined;
    });
    const fromMs = Math.min(today.fromMs, nowMs - TREND_MS);
    for (const [metric, tiles] of byMetric) {
      if (metric === undefined) continue;
      const ids = tiles.map(({ row }) => row.id);
      const found = await store.extremes({ site, metric, fromMs, toMs: nowMs }, ids, BUCKET_MS);
      for (const tile of tiles) {
        const changedMs = connected?.unitChangeOf(tile.row.id, metric)?.others.at(-1)?.toMs ?? 0;
        const buckets = found.get(tile.row.id)?.filter(({ startMs }) => startMs >= changedMs) ?? [];
        const since = (timeMs: number): DeviceDay['last24h'] => {
          const values = buckets.flatMap(({ startMs, min, max }) => (startMs + BUCKET_MS > timeMs ? [min, max] : []));
          return values.length > 0 ? { low: Math.min(...values), high: Math.max(...values) } : undefined;
        };
        const trend = buckets.map(({ mean }) => mean);
        tile.day = { metric, ...today, ...since(today.fromMs), last24h: since(nowMs - TREND_MS), trend };
      }
    }
  }
}

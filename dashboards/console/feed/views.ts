import type { Scope, Sees } from '../../../core/auth/index.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { type Clock, waitAtMost } from '../../../core/base/time/index.ts';
import { DEVICE_VIEW, type DevicePage } from '../../../core/operations/device-view.ts';
import { type DeviceTotals, TOTALS } from '../../../core/operations/totals.ts';
import { rowOf, stateByAge } from '../model/device-row.ts';
import type { MeshModel } from '../model/mesh-model.ts';
import { visibleRow } from '../model/scoped.ts';
import { type DeviceList, type DeviceRow, type DeviceView, HOME_TILES, type MeshSnapshot } from '../model/types.ts';
import type { Demand } from './demand.ts';
import type { GatewayClient } from './gateways.ts';
import type { LiveReadings } from './live-readings.ts';
import { Polled } from './polled.ts';
import type { Trends } from './trends.ts';

/** Up to this many test devices are folded away on Home, and do not make a small site a fleet. */
const FOLDED_MAX = 1_000;

export interface Viewer {
  scope?: Scope | undefined;
  sees?: Sees | undefined;
}

/** `device` is a device whose page is open; it is sent even if it is not in the list. */
export type PageView = DeviceView & { device?: string | undefined };

export interface ViewSources {
  model: MeshModel;
  gateways: Pick<GatewayClient, 'read'>;
  /** `status` polls the gateways. `readings` subscribes to the readings. */
  demands: Record<'status' | 'readings', Pick<Demand, 'use'>>;
  live: Pick<LiveReadings, 'over'>;
  trends: Pick<Trends, 'load' | 'sparkOf'>;
  clock: Clock;
}

const viewOfIds = (ids: readonly string[]): DeviceView => ({
  query: '',
  show: 'all',
  ids: ids.join(),
  limit: ids.length,
});

/** What a page sees of the site. A gateway searches, sorts and counts the devices; the console adds live readings and sparklines. */
export class Views {
  readonly #sources: ViewSources;
  readonly #totals: Polled<DeviceTotals>;
  readonly #pages: Polled<DevicePage, DeviceView>;

  constructor(sources: ViewSources) {
    const { gateways, clock } = sources;
    this.#sources = sources;
    this.#totals = new Polled(clock, (scope) => gateways.read(TOTALS.get, { query: { limit: 0 } }, scope));
    this.#pages = new Polled(clock, (scope, { query: search, show, ids, fleet, sort = 'id', ...rest }) => {
      const state = show === 'all' ? undefined : show;
      const query = { ...rest, search, state, sort, names: ids, imported: 'cached' } as const;
      return gateways.read(DEVICE_VIEW.page, { query }, scope);
    });
  }

  /** One page of devices. While no gateway responds, it is the last answer to the same request. Rejects if there was none. */
  async list(view: DeviceView, viewer: Viewer): Promise<DeviceList> {
    const { demands, trends } = this.#sources;
    await Promise.all([demands.readings.use(), this.#pages.load(viewer.scope, view)]).catch((error: unknown) => {
      const isDown = error instanceof LatticeError && error.code === 'UNREACHABLE';
      throw isDown ? new LatticeError('COORDINATION_UNAVAILABLE', 'No gateway has returned the devices.') : error;
    });
    const { matched = 0, rows = [] } = this.#latest(view, viewer) ?? {};
    if (await trends.load(rows)) for (const row of rows) row.spark = trends.sparkOf(row);
    return { matched, rows };
  }

  /** The rows of those of `ids` that are devices. Rejects as `list` does. */
  async rows(ids: readonly string[], viewer: Viewer): Promise<DeviceRow[]> {
    return ids.length === 0 ? [] : (await this.list(viewOfIds(ids), viewer)).rows;
  }

  /** Waits for a page's data, but no longer than `waitMs` for the devices, since the page also shows why no gateway responds. */
  async load({ device, ...view }: PageView, viewer: Viewer, waitMs: number): Promise<void> {
    const { demands, clock } = this.#sources;
    const totals = this.#totals.load(viewer.scope).catch(() => {});
    const list = async (): Promise<unknown> => {
      if (view.fleet) await totals;
      return this.#lists(view, viewer) && this.list(view, viewer);
    };
    const devices = Promise.allSettled([totals, list(), this.rows(device ? [device] : [], viewer)]);
    await Promise.all([demands.status.use(), waitAtMost(clock, waitMs, devices)]);
  }

  /** A page's data as far as it is known; without `rows` until all its devices have loaded. Asking keeps the data coming. */
  snapshot({ device, ...view }: PageView, viewer: Viewer): Omit<MeshSnapshot, keyof DeviceList> & Partial<DeviceList> {
    const { model, demands, trends, clock } = this.#sources;
    const none: DeviceList = { matched: 0, rows: [] };
    const totals = this.#totals.latest(viewer.scope).value;
    const list = this.#lists(view, viewer) ? this.#latest(view, viewer) : totals || !view.fleet ? none : undefined;
    const open = device === undefined ? none : this.#latest(viewOfIds([device]), viewer);
    const shown = [...(list?.rows ?? []), ...(open?.rows ?? [])];
    void demands.status.use();
    if (shown.length > 0) void demands.readings.use().then(() => trends.load(shown));
    const { total = 0, online = 0, silent = 0, offline = 0, tests } = totals ?? {};
    const counts = {
      total,
      online,
      silent,
      offline,
      forgotten: 0,
      ...(tests && { tests }),
      ...((view.limit === 0 || view.fleet) && isFleet(totals) && { isFleet: true as const }),
      ...(!(totals && list && open) && { isLoading: true as const }),
    };
    const now = { wallMs: clock.wallMs(), monotonicMs: clock.monotonicMs() };
    return {
      atMs: now.wallMs,
      overview: model.overview(now, counts, viewer.sees),
      ...(open && list),
      device: open?.rows[0],
      ...(device !== undefined && viewer.sees?.(device) === false && { isDeviceHidden: true }),
    };
  }

  #lists({ limit, fleet }: DeviceView, { scope }: Viewer): boolean {
    const totals = this.#totals.latest(scope).value;
    return limit > 0 && !(fleet && (totals === undefined || isFleet(totals)));
  }

  #latest(view: DeviceView, { scope, sees }: Viewer): DeviceList | undefined {
    const { live, trends, clock } = this.#sources;
    const [{ value: page, isStale }, nowMs] = [this.#pages.latest(scope, view), clock.wallMs()];
    // The gateway has applied the scope, but a device may have left it since, and a live reading has every metric.
    const rows = page?.devices.flatMap((answered) => {
      if (sees?.(answered.device) === false) return [];
      const { device, count } = live.over(answered);
      const row = visibleRow(rowOf(device, nowMs), sees);
      const state = isStale && row.state === 'online' ? stateByAge(device, nowMs) : row.state;
      return { ...row, state, readings: count, spark: trends.sparkOf(row) };
    });
    return page && rows && { matched: page.total, rows };
  }
}

function isFleet({ total = 0, tests = 0 }: Partial<DeviceTotals> = {}): boolean {
  return (tests < total && tests <= FOLDED_MAX ? total - tests : total) > HOME_TILES;
}

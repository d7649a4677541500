import type { Scope, Sees } from '../../../core/auth/index.ts';
import { DEVICES } from '../../../core/operations/devices.ts';
import { type DeviceTotals, TOTALS } from '../../../core/operations/totals.ts';
import { type Clock, waitAtMost } from '../../../core/time/index.ts';
import type { Instant } from '../model/devices.ts';
import type { MeshModel } from '../model/mesh-model.ts';
import { type DeviceList, type DeviceView, HOME_TILES, type Overview } from '../model/types.ts';
import type { Demand } from './demand.ts';
import type { GatewayClient } from './gateways.ts';
import { Polled } from './polled.ts';
import type { Trends } from './trends.ts';

/** Up to this many test devices are folded away on Home, and do not make a small site a fleet. */
const FOLDED_MAX = 1_000;

export interface Viewer {
  scope?: Scope | undefined;
  sees?: Sees | undefined;
}

export interface ViewSources {
  model: MeshModel;
  gateways: Pick<GatewayClient, 'read'>;
  /** `status` polls the gateways. `devices` loads and follows every device. */
  demands: Record<'status' | 'devices', Pick<Demand, 'use'>>;
  trends: Pick<Trends, 'load'>;
  /** How long a request may wait for the gateway's totals. */
  totalsWaitMs: () => number;
  clock: Clock;
}

/** What a page sees of the site. A fleet's page that lists no devices gets its counts from a gateway, and leaves the device table idle. */
export class Views {
  readonly #sources: ViewSources;
  readonly #totals: Polled<DeviceTotals>;
  readonly #alarms: Polled<Map<string, number>>;
  readonly #batteries: Polled<Set<string>, NonNullable<DeviceView['battery']>>;

  constructor(sources: ViewSources) {
    const { gateways, clock } = sources;
    this.#sources = sources;
    this.#totals = new Polled(clock, (scope) => gateways.read(TOTALS.get, { query: { limit: 0 } }, scope));
    this.#alarms = new Polled(clock, async (scope) => {
      const { devices } = await gateways.read(TOTALS.alarms, {}, scope);
      return new Map(devices.map((device, rank) => [device, rank]));
    });
    this.#batteries = new Polled(
      clock,
      async (scope, battery) => new Set((await gateways.read(DEVICES.matching, { query: { battery } }, scope)).devices),
    );
  }

  /** Waits for the data of a view. Rejects if no gateway could apply its filter. */
  async load(view: DeviceView, viewer: Viewer): Promise<void> {
    const [{ demands, trends, clock, totalsWaitMs }, { scope }] = [this.#sources, viewer];
    const status = demands.status.use();
    // If the totals are late, the device table supplies the counts.
    if (view.limit === 0 || view.fleet)
      await waitAtMost(
        clock,
        totalsWaitMs(),
        this.#totals.load(scope).catch(() => {}),
      );
    if (this.#totalsFor(view, viewer)) return status;
    await Promise.all([
      status,
      demands.devices.use(),
      view.battery && this.#batteries.load(scope, view.battery),
      view.show === 'alarm' && this.#alarms.load(scope),
      view.sort === 'worst' && this.#alarms.load(scope).catch(() => {}),
    ]);
    await trends.load(this.list(view, viewer).rows.map(({ id }) => id));
  }

  /** Keeps the data of an open page coming. */
  keep(view: DeviceView, viewer: Viewer, shown: string[]): void {
    const { demands, trends } = this.#sources;
    void demands.status.use();
    if (!this.#totalsFor(view, viewer)) void demands.devices.use().then(() => trends.load(shown));
  }

  overview(view: DeviceView, viewer: Viewer): Overview {
    const { total = 0, online = 0, silent = 0, offline = 0 } = this.#totalsFor(view, viewer) ?? {};
    const counts = total > 0 ? ({ total, online, silent, offline, forgotten: 0, isFleet: true } as const) : undefined;
    return this.#sources.model.overview(this.now(), viewer.sees, counts);
  }

  list(view: DeviceView, viewer: Viewer): DeviceList {
    if (view.limit === 0 || this.#totalsFor(view, viewer)) return { matched: 0, rows: [] };
    return this.#sources.model.devices.list(view, this.now(), viewer.sees, {
      alarms: view.show === 'alarm' || view.sort === 'worst' ? this.#alarms.latest(viewer.scope) : undefined,
      batteries: view.battery === undefined ? undefined : this.#batteries.latest(viewer.scope, view.battery),
    });
  }

  now(): Instant {
    const { clock } = this.#sources;
    return { wallMs: clock.wallMs(), monotonicMs: clock.monotonicMs() };
  }

  /** The gateway's totals, if they are all that the view needs. */
  #totalsFor({ limit, fleet }: DeviceView, { scope }: Viewer): DeviceTotals | undefined {
    const totals = limit === 0 || fleet ? this.#totals.latest(scope) : undefined;
    const { total = 0, tests = 0 } = totals ?? {};
    return (tests < total && tests <= FOLDED_MAX ? total - tests : total) > HOME_TILES ? totals : undefined;
  }
}

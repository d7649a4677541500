import { type Scope, seesSite } from '../../../core/auth/index.ts';
import { LatticeError } from '../../../core/errors/index.ts';
import { SITES, type SiteAlert } from '../../../core/operations/sites.ts';
import { DeviceTable } from '../model/devices.ts';
import type { GatewayClient } from './gateways.ts';
import { type TileSources, Tiles, type UnitChangeOf } from './tiles.ts';

/** Pages and wall tablets that poll share one read of a site for this long. */
const SHARED_MS = 2_000;

export interface ConnectedSite {
  devices: DeviceTable;
  tiles: Tiles;
  alerts: SiteAlert[];
  unitChangeOf: UnitChangeOf;
}

type Sources = Pick<TileSources, 'site' | 'store' | 'clock'> & { gateways: Pick<GatewayClient, 'read' | 'open'> };

/** Loads the sites that report to this hub, on demand. Each site's device table is filled from a gateway's API, not from MQTT. */
export class SiteFeed {
  readonly #sources: Sources;
  readonly #reads = new Map<string, { atMs: number; site: Promise<ConnectedSite> }>();

  constructor(sources: Sources) {
    this.#sources = sources;
  }

  /** Rejects with SITE_NOT_FOUND, also for a site outside the scope. */
  async read(name: string, scope: Scope | undefined): Promise<ConnectedSite> {
    if (!seesSite(scope, name, this.#sources.site))
      throw new LatticeError('SITE_NOT_FOUND', `This hub has no site named ${name}.`);
    const atMs = this.#sources.clock.monotonicMs();
    for (const [key, read] of this.#reads) if (atMs - read.atMs >= SHARED_MS) this.#reads.delete(key);
    return this.#reads.getOrInsertComputed(name, () => ({ atMs, site: this.#load(name) })).site;
  }

  async #load(name: string): Promise<ConnectedSite> {
    const { gateways, clock } = this.#sources;
    const { alerts, timeZone, devices: entries } = await gateways.read(SITES.get, { params: { name } });
    const devices = new DeviceTable();
    for (const entry of entries) devices.mirror(entry, { wallMs: clock.wallMs(), monotonicMs: clock.monotonicMs() });
    const unitChangeOf: UnitChangeOf = (device, metric) =>
      entries.find((each) => each.device === device)?.unitChanges?.find((each) => each.metric === metric);
    const tiles = new Tiles({ ...this.#sources, site: name, devices, connected: { timeZone, unitChangeOf } });
    return { devices, alerts, tiles, unitChangeOf };
  }
}

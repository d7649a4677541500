import { type Scope, seesSite } from '../../../core/auth/index.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { SITES, type SiteAlert, type SiteDetail } from '../../../core/operations/sites.ts';
import { factsOfListed, searched, sortedDevices } from '../../../core/protocol/devices/listing.ts';
import { factOf, locationKey } from '../../../core/protocol/index.ts';
import { rowOf } from '../model/device-row.ts';
import type { DeviceList, DeviceRow, DeviceView } from '../model/types.ts';
import type { GatewayClient } from './gateways.ts';
import { type TileSources, Tiles, type UnitChangeOf } from './tiles.ts';

/** Pages and wall tablets that poll share one read of a site for this long. */
const SHARED_MS = 2_000;

export interface ConnectedSite {
  list(view: DeviceView): DeviceList;
  rows(ids: readonly string[]): DeviceRow[];
  tiles: Tiles;
  alerts: SiteAlert[];
  unitChangeOf: UnitChangeOf;
}

type Sources = Pick<TileSources, 'site' | 'store' | 'clock'> & { gateways: Pick<GatewayClient, 'read' | 'open'> };

/** Loads the sites that report to this hub, on demand. */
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
    const detail = await gateways.read(SITES.get, { params: { name } });
    const { alerts, timeZone, devices: entries } = detail;
    const unitChangeOf: UnitChangeOf = (device, metric) =>
      entries.find((each) => each.device === device)?.unitChanges?.find((each) => each.metric === metric);
    const tiles = new Tiles({ ...this.#sources, site: name, connected: { timeZone, unitChangeOf } });
    const rows = (ids: readonly string[]): DeviceRow[] =>
      entries.flatMap((each) => (ids.includes(each.device) ? rowOf(each, clock.wallMs()) : []));
    return { list: (view) => listOf(detail, view, clock.wallMs()), rows, alerts, tiles, unitChangeOf };
  }
}

/** A site reports all its devices at once, so its pages are cut here, by the search and the order that gateways use. */
function listOf({ devices, alerts }: SiteDetail, view: DeviceView, nowMs: number): DeviceList {
  const { query, show, location, limit, offset = 0, sort = 'id', order = 'asc' } = view;
  const [ids, alarms] = [view.ids?.split(','), new Map(alerts.map(({ device }, rank) => [device, rank]))];
  const stateOf = ({ isAway, state, lastSeenMs }: SiteDetail['devices'][number]): string =>
    isAway ? 'away' : lastSeenMs === undefined && state !== 'offline' ? 'never' : state;
  const states = show === 'not-online' ? ['silent', 'offline'] : [show];
  const matches = searched(devices, query).filter(
    (each) =>
      ids?.includes(each.device) !== false &&
      (show === 'all' || (show === 'alarm' ? alarms.has(each.device) : states.includes(stateOf(each)))) &&
      (location === undefined ||
        locationKey(location.trim()) === locationKey(factOf('location', each.device, factsOfListed(each)))),
  );
  const sorted = sortedDevices(matches, sort, order, {
    stateOf,
    alarms,
    intervalMsOf: ({ silence }) => silence?.intervalMs,
  });
  return { matched: sorted.length, rows: sorted.slice(offset, offset + limit).map((each) => rowOf(each, nowMs)) };
}

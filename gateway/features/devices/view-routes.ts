import { Readable } from 'node:stream';
import type { Identity } from '../../../core/auth/index.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { inSlices } from '../../../core/base/structures/index.ts';
import { urlOf } from '../../../core/clients/gateway-client/index.ts';
import { DEVICE_VIEW, type DeviceQuery } from '../../../core/operations/device-view.ts';
import { DEVICES, TOTAL_HEADER } from '../../../core/operations/devices.ts';
import { TOTALS } from '../../../core/operations/totals.ts';
import { notFound } from '../../api/errors.ts';
import type { Route } from '../../api/router.ts';
import type { Needs } from '../../wiring/index.ts';
import { deviceDetails } from './details.ts';
import { filterDevices, selected } from './filter.ts';
import type { KeptList } from './kept-list.ts';
import { deviceTotals } from './totals.ts';
import { type DeviceView, type Viewer, viewerOf } from './view.ts';

const PAGE_SIZE = 1_000;
const SITES_LISTED_MAX = 20;
const JSON_TYPE = 'application/json; charset=utf-8';
/** Programs poll the live state, so it waits neither for the store nor for a quorum. */
const LIVE = { imported: 'omit', isPolled: true } as const;

type Given = Needs<
  | 'admin'
  | 'alerts'
  | 'authenticator'
  | 'devices'
  | 'features'
  | 'fleet'
  | 'inputRules'
  | 'inspector'
  | 'metrics'
  | 'originsOf'
  | 'readings'
  | 'requestAudit'
  | 'state'
  | 'store'
>;

/** Serves the lists and counts of devices, and single devices. */
export function viewRoutes(route: Route, parts: Given, view: DeviceView, kept: KeptList, stopped: AbortSignal): void {
  const { devices, config, features, alerts } = parts;
  const otherSites = ({ sees }: Viewer): string[] => (sees ? [] : devices.otherSites().slice(0, SITES_LISTED_MAX));
  async function page(query: DeviceQuery, viewer: Viewer, site?: string, names?: string, isLiveOnly = false) {
    const { rows: all, lacks } = await view.rows(query, viewer, site, names?.split(','));
    const rows = await selected(parts, isLiveOnly ? all.filter(({ isMute }) => !isMute) : all, query, viewer.sees);
    const { offset = 0, limit = query.all ? rows.length : PAGE_SIZE } = query;
    const views = rows
      .slice(offset, offset + limit)
      .values()
      .map(await view.builder(viewer, query.brief));
    return { total: rows.length, lacks, views, next: limit > 0 && offset + limit < rows.length ? offset + limit : 0 };
  }
  async function keptPage(query: DeviceQuery, viewer: Viewer) {
    const all = await kept.selected(query, viewer.sees);
    const { offset = 0, limit = query.all ? all.length : PAGE_SIZE } = query;
    const names = all.slice(offset, offset + limit).map(({ device }) => device);
    const { rows, lacks } = await view.rows(query, viewer, config.site, names);
    const [byName, build] = [new Map(rows.map((row) => [row.device, row])), await view.builder(viewer, query.brief)];
    return { total: all.length, lacks, views: names.flatMap((name) => byName.get(name) ?? []).map(build) };
  }

  route(DEVICES.list, async ({ query }, request, reply) => {
    const isFiltered = (query.where ?? query.state ?? query.battery) !== undefined;
    if (isFiltered && query.only) throw new LatticeError('USAGE', 'Give `only` or a filter, not both.');
    const [site = isFiltered ? config.site : undefined, names] = query.only?.split('/') ?? [];
    const { total, views, next } = await page({ ...query, ...LIVE }, viewerOf(request), site, names, !isFiltered);
    if (next > 0) reply.header('link', `<${urlOf(DEVICES.list, { query: { ...query, offset: next } })}>; rel="next"`);
    reply.type(JSON_TYPE).header(TOTAL_HEADER, total);
    return Readable.from(jsonArray('[', views, ']'));
  });
  route(DEVICE_VIEW.page, async ({ query }, request, reply) => {
    const [viewer, { site = config.site, names }] = [viewerOf(request), query];
    const isWhole = site === config.site && names === undefined;
    const isKept = isWhole && !viewer.isOperator && kept.serves(query);
    const { total, views, lacks } = await (isKept ? keptPage(query, viewer) : page(query, viewer, site, names));
    const notes = isWhole &&
      query.imported !== 'cached' && {
        replacedLogins: view.replacedLogins(viewer.sees),
        otherSites: otherSites(viewer),
      };
    reply.type(JSON_TYPE);
    return Readable.from(
      jsonArray(`${JSON.stringify({ total, lacks, ...notes }).slice(0, -1)},"devices":[`, views, ']}'),
    );
  });
  route(DEVICES.get, async ({ params: { site, device } }, request, reply) => {
    const [viewer, entry] = [viewerOf(request), devices.entryIn(site, device)];
    if (entry === undefined) return notFound(reply, `Device ${site}/${device} not found on this gateway.`);
    // A removed device is in no list, but a late message of it can be looked up here.
    const [row = entry] = (await view.rows(LIVE, viewer, site, [device])).rows;
    const found = (await view.builder(viewer))(row);
    return { ...found, alarmAfterMs: found.liveness && features.with('alarmAfterMs')[0]?.alarmAfterMs(found) };
  });
  route(DEVICE_VIEW.details, ({ query: { name, site = config.site } }, request) =>
    deviceDetails(parts, view, { site, name }, viewerOf(request), request.identity as Identity),
  );
  route(DEVICES.matching, async ({ query }, request) => ({
    site: config.site,
    devices: await filterDevices(parts, query, viewerOf(request)),
  }));
  route(DEVICES.otherSites, (_input, request) => otherSites(viewerOf(request)));

  const totals = deviceTotals(parts, view, stopped);
  route(TOTALS.get, ({ query, sees }) => totals(query, sees));
  route(TOTALS.locations, async ({ sees }) => {
    await devices.labels.load();
    return [...new Set(devices.labels.locations().flatMap(([device, name]) => (sees?.(device) === false ? [] : name)))];
  });
  route(TOTALS.alarms, async ({ sees }) => {
    const firing = await alerts()?.firing(sees);
    return { devices: [...new Set(firing?.map(({ device }) => device))] };
  });
}

/** Streams the items of a JSON array in slices, so that a large fleet neither blocks the gateway nor needs much memory. */
async function* jsonArray(start: string, items: Iterable<unknown>, end: string): AsyncGenerator<string> {
  let slices = 0;
  yield start;
  for await (const slice of inSlices(items)) yield (slices++ === 0 ? '' : '\n,') + JSON.stringify(slice).slice(1, -1);
  yield end;
}

import type { Sees } from '../../../core/auth/index.ts';
import { inSlices } from '../../../core/base/structures/index.ts';
import type { DeviceFilter, DeviceQuery } from '../../../core/operations/device-view.ts';
import { factsOfListed, searched, sortedDevices } from '../../../core/protocol/devices/listing.ts';
import { factOf, locationKey, matchesWhere, SIMULATOR } from '../../../core/protocol/index.ts';
import type { Needs } from '../../wiring/index.ts';
import { batteryOf } from '../alerts/index.ts';
import { stateReader, withAlerts } from './state.ts';
import { DeviceView, type Row, type Viewer } from './view.ts';

export const isTest = ({ meta, location }: Row): boolean => meta?.manufacturer === SIMULATOR && !location;

type Given = Needs<'alerts' | 'authenticator' | 'devices' | 'features' | 'fleet' | 'readings' | 'state'>;

/** The sorted names of the site's devices that a change by selector applies to. Devices with only imported history are not among them. */
export async function filterDevices(site: Given, filter: DeviceFilter, viewer: Viewer): Promise<string[]> {
  const query = { ...filter, imported: 'omit' } as const;
  const { rows } = await new DeviceView(site).rows(query, viewer, site.config.site);
  return (await selected(site, rows, query, viewer.sees)).map(({ device }) => device);
}

/** The rows that pass a query, in its order. */
export async function selected(
  site: Needs<'alerts' | 'devices' | 'features' | 'state'>,
  all: Row[],
  query: DeviceQuery,
  sees?: Sees,
  isSorted = false,
): Promise<Row[]> {
  const { where, state, battery, search, location, tests, sort, order = 'asc' } = query;
  const { devices, alerts } = site;
  const needsAlerts = state !== undefined || sort === 'state' || sort === 'worst';
  const firing = needsAlerts ? await alerts()?.firing(sees) : [];
  const [alertsOf, reader] = [Map.groupBy(firing ?? [], ({ device }) => device), stateReader(site)];
  const stateOf = (row: Row) => withAlerts(reader.stateOf(row), row.lastSeenMs, alertsOf.get(row.device));
  const hasState = (row: Row): boolean => {
    if (state === undefined || state === 'alarm') return state === undefined || alertsOf.has(row.device);
    return !row.isHub && (state === 'not-online' ? ['silent', 'offline'] : [state]).includes(stateOf(row));
  };
  const hasBattery = ({ site, device }: Row): boolean => {
    if (battery === undefined) return true;
    const entry = devices.entryIn(site, device);
    const found = entry && batteryOf(entry, sees);
    return found !== undefined && (battery === 'low' || !found.isPercent ? found.isLow : found.charge < battery);
  };
  const place = location === undefined ? undefined : locationKey(location.trim());
  const passes = (row: Row): boolean =>
    (tests !== 'omit' || !isTest(row)) &&
    (place === undefined || place === locationKey(factOf('location', row.device, factsOfListed(row)))) &&
    (!where?.length || matchesWhere(where, row.device, factsOfListed(row))) &&
    hasState(row) &&
    hasBattery(row);
  let rows: Row[] = [];
  for await (const slice of inSlices(search ? searched(all, search) : all)) rows.push(...slice.filter(passes));
  if (sort === undefined && !isSorted) {
    const sign = order === 'asc' ? 1 : -1;
    rows.sort((a, b) => ((a.site === b.site ? a.device < b.device : a.site < b.site) ? -sign : sign));
  } else if (sort !== undefined && !isSorted)
    rows = sortedDevices(rows, sort, order, {
      stateOf,
      alarms: new Map(alertsOf.keys().map((device, rank) => [device, rank])),
      intervalMsOf({ site, device }) {
        const entry = devices.entryIn(site, device);
        return entry && devices.silenceOf(entry).intervalMs;
      },
    });
  return tests === 'last' ? rows.sort((a, b) => Number(isTest(a)) - Number(isTest(b))) : rows;
}

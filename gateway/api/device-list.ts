import { Readable } from 'node:stream';
import type { FastifyInstance } from 'fastify';
import type { Sees } from '../../core/auth/index.ts';
import { LatticeError } from '../../core/errors/index.ts';
import { urlOf } from '../../core/gateway-client/index.ts';
import { DEVICES, type DeviceFilter, TOTAL_HEADER } from '../../core/operations/devices.ts';
import type { DeviceSettings } from '../../core/protocol/index.ts';
import { inSlices } from '../../core/structures/index.ts';
import type { DeviceEntry } from '../devices/registry/index.ts';
import { notFound } from './errors.ts';
import { router } from './router.ts';
import { type ScopesApi, visibleEntry } from './scopes.ts';

type Named = Pick<DeviceEntry, 'site' | 'device'>;

export interface DeviceListApi {
  /** The devices of all sites that have live state, most recently seen first. Undefined items let a caller pause. */
  devices: () => Iterable<Named | undefined>;
  device: (site: string, device: string) => DeviceEntry | undefined;
  /** This site's devices that pass a filter, including those that have never reported. */
  filtered?: (filter: DeviceFilter, sees?: Sees) => Promise<Named[]>;
  settingsOf?: (entry: Named) => DeviceSettings | undefined;
  /** The timestamp of the device's last reading, if this gateway knows it. */
  timestampOf?: (entry: DeviceEntry) => number | undefined;
  liveness?: (entry: DeviceEntry) => Pick<DeviceEntry, 'silence' | 'liveness' | 'overdue'>;
  alarmAfterMs?: (entry: DeviceEntry) => number | undefined;
  scopes?: ScopesApi;
}

const PAGE_SIZE = 1_000;
const compare = (one: string, other: string): number => (one < other ? -1 : one > other ? 1 : 0);

export function deviceListRoutes(app: FastifyInstance, api: DeviceListApi): void {
  const route = router(app);
  const isVisible = ({ site, device }: Named, sees?: Sees): boolean =>
    !sees || (site === api.scopes?.site && sees(device));
  function shown(found: DeviceEntry | undefined, sees: Sees | undefined): DeviceEntry | undefined {
    if (found === undefined || !isVisible(found, sees)) return undefined;
    const entry = { ...found, ...api.liveness?.(found), ...api.settingsOf?.(found) };
    return sees ? visibleEntry(entry, sees) : entry;
  }

  route(DEVICES.list, async ({ query, sees }, _request, reply) => {
    const { all, only, limit, offset, ...filter } = query;
    const isFiltered = Object.values(filter).some((value) => value !== undefined);
    if (isFiltered && only) throw new LatticeError('USAGE', 'Give `only` or a filter, not both.');
    const [site = '', names] = only?.split('/') ?? [];
    const candidates = isFiltered
      ? ((await api.filtered?.(filter, sees)) ?? [])
      : (names?.split(',').map((name) => api.device(site, name)) ?? api.devices());
    const found: Named[] = [];
    for await (const slice of inSlices<Named>(candidates)) found.push(...slice.filter((each) => isVisible(each, sees)));
    const [start, size] = [offset ?? 0, limit ?? (all ? found.length : PAGE_SIZE)];
    // The order of last readings changes between two requests, so pages are cut from the order of names.
    if (found.length > size || (offset ?? limit) !== undefined)
      found.sort((one, other) => compare(one.site, other.site) || compare(one.device, other.device));
    reply.type('application/json; charset=utf-8').header(TOTAL_HEADER, found.length);
    if (size > 0 && start + size < found.length)
      reply.header('link', `<${urlOf(DEVICES.list, { query: { ...query, offset: start + size } })}>; rel="next"`);
    function* entries(): Generator<object | undefined> {
      for (const { site, device } of found.slice(start, start + size)) {
        const entry = shown(api.device(site, device), sees);
        if (entry) yield all ? { ...entry, tsMs: api.timestampOf?.(entry) } : entry;
        else yield isFiltered ? { site, device, metrics: {}, ...api.settingsOf?.({ site, device }) } : undefined;
      }
    }
    return Readable.from(jsonArray(entries()));
  });
  route(DEVICES.get, ({ params: { site, device }, sees }, _request, reply) => {
    const entry = shown(api.device(site, device), sees);
    if (entry) return { ...entry, alarmAfterMs: api.alarmAfterMs?.(entry) };
    return notFound(reply, `Device ${site}/${device} not found on this gateway.`);
  });
}

/** Streams `items` as a JSON array with one batch of items per line, so that the console can parse a large response line by line. */
async function* jsonArray(items: Iterable<unknown>): AsyncGenerator<string> {
  let slices = 0;
  yield '[';
  for await (const slice of inSlices(items)) yield (slices++ === 0 ? '' : '\n,') + JSON.stringify(slice).slice(1, -1);
  yield ']';
}

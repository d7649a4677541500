import { Readable } from 'node:stream';
import type { FastifyInstance } from 'fastify';
import type { Scope } from '../../../core/auth/index.ts';
import { codeOf, LatticeError, messageOf } from '../../../core/errors/index.ts';
import {
  type ExportEvent,
  type ExportRequest,
  type ExportSite,
  eventLine,
  exportEvents,
  influxQlSource,
  metricsQlSource,
  type Source,
  timeRangeOf,
} from '../../../core/history/index.ts';
import { quotasOf } from '../../../core/net/http/index.ts';
import { EXPORT } from '../../../core/operations/export.ts';
import { bulkWork } from '../../../core/process/index.ts';
import { type DeviceLabel, type MetricSetting, statedKindOf } from '../../../core/protocol/index.ts';
import {
  createReader,
  type EngineReader,
  hasPolicies,
  MetricsQlReader,
  type ReadScan,
  type StoreConfig,
} from '../../../core/store-client/index.ts';
import type { Clock } from '../../../core/time/index.ts';
import { describeError } from '../../api/errors.ts';
import { router } from '../../api/router.ts';
import type { DeviceEntry } from '../../devices/registry/index.ts';
import { openStored } from '../consumption/index.ts';

/** Each export holds one page of readings. Further requests are refused. */
const EXPORTS_MAX = 32;
const QUERY_TIMEOUT_MS = 120_000;

export interface ExportApi extends Pick<ExportSite, 'sees' | 'erasOf'> {
  site: string;
  timeZone: string;
  store: StoreConfig;
  device: (name: string) => DeviceEntry | undefined;
  /** Also for a device that has only imported history, and so no entry. */
  setting: (device: string, metric: string) => MetricSetting | undefined;
  calibrations: NonNullable<ExportSite['calibrations']>;
  prices?: () => Promise<ExportSite['prices']>;
  /** How the site, or one device, was described at a time. Only for a connected site that was reinstalled or restored. */
  asOf?(atMs: number, device?: string): Pick<SiteView, 'timeZone' | 'device' | 'setting' | 'calibrations' | 'labelOf'>;
  /** Reasons why the site's stored readings may be incomplete. */
  warnings?: string[];
  clock: Clock;
}

/** Everything that gives a site's stored readings their meaning. */
export interface SiteView extends ExportApi {
  labelOf(device: string): DeviceLabel | undefined;
}

/** Finds the site that a request names. Throws SITE_NOT_FOUND if it is unknown or outside the scope. */
export type SiteLookup = (name: string | undefined, scope?: Scope, sees?: ExportApi['sees']) => Promise<ExportApi>;

export function exportRoutes(app: FastifyInstance, lookUp: SiteLookup): void {
  const running = quotasOf(app).of('exports', EXPORTS_MAX);
  router(app)(EXPORT.readings, ({ body, user, sees }, { identity }, reply) => {
    if (reply.raw.destroyed) return undefined;
    if (!running.takeUntilClosed(reply.raw, user))
      throw new LatticeError('UNREACHABLE', `${EXPORTS_MAX} exports are running already.`);
    const lines = linesOf(body, () => lookUp(body.site, identity?.scope, sees));
    return Readable.from(lines, { objectMode: false });
  });
}

/** Failures are events too, since most of them come after the response has begun. */
async function* linesOf(request: ExportRequest, open: () => Promise<ExportApi>): AsyncGenerator<string> {
  bulkWork.running++;
  try {
    for await (const event of eventsOf(request, await open())) yield eventLine(event);
  } catch (error) {
    yield `${JSON.stringify({ type: 'error', ...describeError(error) })}\n`;
  } finally {
    bulkWork.running--;
  }
}

type StoreAccess = Pick<ExportApi, 'site' | 'store' | 'clock'>;

/** The caller closes the readers. */
export function openSource({ site, store, clock }: StoreAccess): {
  source: Source;
  readers: ReturnType<typeof createReader>[];
} {
  const urls = new Set([store.url, ...(store.group?.members ?? []).map(({ url }) => url)]);
  const timeoutMs = Math.max(store.timeoutMs, QUERY_TIMEOUT_MS);
  const readers = [...urls].map((url) => createReader({ ...store, url, timeoutMs }, { clock }));
  let current = 0;
  // Any store of a group can serve the whole query, so an export survives the failure of the one that it started with.
  const ask = async <T>(read: (reader?: EngineReader) => T, attempts = readers.length): Promise<Awaited<T>> => {
    try {
      return await read(readers[current]);
    } catch (error) {
      if (attempts <= 1 || codeOf(error) !== 'STORE_UNREACHABLE') throw error;
      current = (current + 1) % readers.length;
      return ask(read, attempts - 1);
    }
  };
  const query = async (text: string) => (await ask((reader) => reader?.query?.(text))) ?? [];
  const scan: ReadScan = (request) => ask((reader) => reader?.scan?.(request));
  const [first] = readers;
  const source =
    first instanceof MetricsQlReader
      ? metricsQlSource(first, site)
      : influxQlSource(query, site, hasPolicies(store), scan);
  return { source, readers };
}

/** Throws the store's error. */
export async function isStoredNumber(access: StoreAccess, device: string, metric: string): Promise<boolean> {
  const { source, readers } = openSource(access);
  try {
    return (await source.fields(device)).get(metric) === true;
  } finally {
    for (const reader of readers) reader.close();
  }
}

/** A metric's unit and kind, from its device's entry and the user's setting. A connected site sends `guessed` instead of `meta`. */
export function factsOf(
  metric: string,
  { units, roles, kinds, meta, guessed = [] }: Partial<DeviceEntry> & { guessed?: string[] } = {},
  setting?: MetricSetting,
): ReturnType<ExportSite['describe']> {
  const own = <T>(all: Record<string, T> = {}): T | undefined => (Object.hasOwn(all, metric) ? all[metric] : undefined);
  const hasOtherRole = (own(roles) ?? 'counter') !== 'counter';
  const kind = own(kinds) ?? statedKindOf(metric, setting, hasOtherRole ? 'measurement' : undefined);
  // A Modbus device declares nothing itself, and its map makes a counter of any energy unit.
  const isModbus = meta?.poll !== undefined && !/^https?:/i.test(meta.poll.source);
  const isGuess = guessed.includes(metric) || (isModbus && statedKindOf(metric, setting) === undefined);
  return { unit: own(units) ?? setting?.unit, kind, isGuess };
}

async function* eventsOf(request: ExportRequest, api: ExportApi): AsyncGenerator<ExportEvent> {
  const { calibrations, erasOf, clock, sees } = api;
  const { timeZone } = api.asOf?.(timeRangeOf(request, api.timeZone, clock.wallMs()).toMs - 1) ?? api;
  const { source, readers } = openSource(api);
  const { stored, close } = openStored(api);
  const describe: ExportSite['describe'] = (device, metric) =>
    factsOf(metric, api.device(device), api.setting(device, metric));
  try {
    const prices = request.cost ? await api.prices?.() : undefined;
    const site = { timeZone, describe, calibrations, erasOf, source, nowMs: clock.wallMs(), sees, prices, stored };
    for await (const event of exportEvents(request, site)) {
      if (event.type === 'end') event.warnings.push(...[api, ...readers].flatMap(({ warnings = [] }) => [...warnings]));
      yield event;
    }
  } catch (cause) {
    // A name may match nothing only because the site's readings have not arrived.
    if (!api.warnings?.length || !messageOf(cause).startsWith('No stored ')) throw cause;
    throw new LatticeError(codeOf(cause), [messageOf(cause), ...api.warnings].join(' '), { cause });
  } finally {
    close();
    for (const reader of readers) reader.close();
  }
}

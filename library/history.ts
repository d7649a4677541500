import { LatticeError, textOf } from '../core/base/errors/index.ts';
import {
  checkVersion,
  errorOf,
  gatewayRequest,
  type Input,
  readResponse,
  tryGateways,
} from '../core/clients/gateway-client/index.ts';
import { readDeviceTls } from '../core/device/tls/index.ts';
import { AGGREGATE_COLUMNS, type ExportRow, readEvents } from '../core/history/events.ts';
import { urlForLogin } from '../core/net/http/plaintext.ts';
import { tlsUrl } from '../core/net/index.ts';
import { EXPORT } from '../core/operations/export.ts';
import type * as api from './api.d.ts';
import { fetchWith } from './http.ts';
import { checkKeys, HISTORY_OPTIONS, invalid } from './options.ts';

/** A result is held in memory, at about 100 bytes a value, and three times that while it is read. */
const VALUES_MAX = 1_000_000;

type Options = Partial<api.ConsumptionOptions> & { signal?: AbortSignal | undefined };

export const history = ((options: Options) => readHistory(options, VALUES_MAX)) as typeof api.history;

export async function readHistory(options: Options, valuesMax: number): Promise<api.History<unknown>> {
  checkKeys(options, HISTORY_OPTIONS);
  const body = requestOf(options);
  const ended = new AbortController();
  const abort = (): void => ended.abort();
  const { signal, every, consumption } = options;
  signal?.throwIfAborted();
  signal?.addEventListener('abort', abort);
  try {
    const rows: ExportRow[] = [];
    const start = { timeZone: '', columns: AGGREGATE_COLUMNS };
    for await (const event of readEvents(await open(options, body, ended.signal))) {
      if (event.type === 'start') {
        start.timeZone = event.timeZone;
        start.columns = [...AGGREGATE_COLUMNS, ...(event.extra ?? [])];
      } else if (event.type === 'rows') {
        for (const row of event.rows) rows.push(row);
        if (rows.length > valuesMax) throw tooLarge(valuesMax);
      } else if (event.type === 'end') {
        const shaped = every === undefined ? readingsOf(rows) : rows.map(periodOf(start.columns, consumption));
        return { rows: shaped, timeZone: start.timeZone, warnings: event.warnings };
      } else {
        const parts = event.facts?.parts ?? [event.detail];
        const detail = textOf(parts, (option) => option);
        throw errorOf({ ...event, detail }) ?? new LatticeError('UNREACHABLE', detail);
      }
    }
    throw new LatticeError('INTERNAL', 'The export has no end.');
  } catch (error) {
    signal?.throwIfAborted();
    throw error;
  } finally {
    signal?.removeEventListener('abort', abort);
    abort();
  }
}

function requestOf(options: Options): Input<typeof EXPORT.readings, 'body'> {
  const { site, devices, metrics, from, to, every, consumption, cost } = options;
  if (consumption && every === undefined) throw invalid('consumption: needs every, such as 1d.');
  if (cost && !consumption) throw invalid('cost: needs consumption.');
  const timeOf = (time: typeof from) =>
    typeof time === 'string' ? time : time === undefined ? time : new Date(time).toISOString();
  // Without `counter: false`, a counter's rows would have a consumption instead of a mean.
  const kind = consumption ? { onlyCounters: true, cost } : every !== undefined && { counter: false };
  return {
    site,
    device: devices?.slice(),
    metric: metrics?.slice(),
    from: timeOf(from),
    to: timeOf(to),
    every,
    ...kind,
  };
}

/** Starts the export at the first gateway that responds. */
async function open(options: Options, body: object, signal: AbortSignal): Promise<Response> {
  const { apiUrl, apiUrls = [], username, password, ca } = options;
  const given = [...(apiUrl === undefined ? [] : [apiUrl]), ...apiUrls];
  if (given.length === 0)
    throw invalid('apiUrl: is required, such as http://192.168.1.10:8181; `lattice user add --all-urls` prints it.');
  if (!username || !password) throw invalid("A user's username and password are required.");
  const tls = readDeviceTls({ caFile: options.caFile }, { ca });
  // As with the brokers, a client that has the CA never sends its password in the clear.
  const urls = given.map((url) => (tls.ca === undefined ? urlForLogin(url, options) : tlsUrl(url)));
  const gateways = [...new Set(urls)].map((http) => ({ http }));
  return tryGateways(gateways, true, async ({ http }) => {
    const url = http.replace(/\/$/, '') + EXPORT.readings.path;
    const response = await gatewayRequest(url, {
      account: { username, password },
      fetch: fetchWith(tls),
      body,
      signal,
    });
    checkVersion(response);
    return response.ok ? response : readResponse(response).then(() => undefined);
  });
}

/** Joins a reading's values, which the export sends in consecutive rows. Imported readings may share a millisecond. */
function readingsOf(rows: readonly ExportRow[]): api.StoredReading[] {
  const readings: api.StoredReading[] = [];
  for (const [timeMs, device, metric, value = null] of rows) {
    let reading = readings.at(-1);
    if (reading?.device !== device || reading.time.getTime() !== timeMs || Object.hasOwn(reading.values, metric)) {
      reading = { device, time: new Date(timeMs), values: {} };
      readings.push(reading);
    }
    if (metric !== 'unavailable' || typeof value !== 'string') reading.values[metric] = value;
    else for (const name of value.split(' ')) reading.values[name] ??= null;
  }
  return readings;
}

function periodOf(columns: readonly string[], isConsumption = false): (row: ExportRow) => object {
  const figures = isConsumption
    ? ['consumption', 'import', 'export', 'cost', 'currency']
    : ['min', 'mean', 'max', 'count', 'coverage'];
  return ([timeMs, ...cells]) => {
    const cell = (name: string) => cells[columns.indexOf(name)] ?? null;
    return {
      time: new Date(timeMs),
      ...Object.fromEntries(['device', 'metric', 'unit', ...figures].map((name) => [name, cell(name)])),
      notes: String(cell('note') ?? '').match(/\S+/g) ?? [],
    };
  };
}

function tooLarge(valuesMax: number): LatticeError {
  const remedy = 'Select less, aggregate with `every`, or write a file with `lattice data export`.';
  return new LatticeError('USAGE', `The selection has more than ${valuesMax.toLocaleString('en')} values.`, { remedy });
}

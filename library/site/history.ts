import { z } from 'zod';
import { LatticeError, textOf } from '../../core/base/errors/index.ts';
import { errorOf, type Input } from '../../core/clients/gateway-client/index.ts';
import { AGGREGATE_COLUMNS, type ExportRow, readEvents } from '../../core/history/events.ts';
import type { EXPORT } from '../../core/operations/export.ts';
import type * as api from '../types.ts';

/** A result is held in memory, at about 100 bytes a value, and three times that while it is read. */
const VALUES_MAX = 1_000_000;

export type HistoryQuery = Omit<api.HistoryOptions, keyof api.ApiLogin>;
type Query = Partial<Omit<api.ConsumptionOptions, keyof api.ApiLogin>>;
type Body = Input<typeof EXPORT.readings, 'body'>;
export type OpenExport = (body: Body, signal: AbortSignal) => Promise<Response>;

/** `Given` has the options other than the query's own. */
export interface ReadHistory<Given = unknown> {
  /** Reads the consumption of counters in each period. */
  (options: Given & Omit<api.ConsumptionOptions, keyof api.ApiLogin>): Promise<api.History<api.Consumption>>;
  /** Reads the minimum, mean and maximum of numeric metrics in each period. */
  (
    options: Given & HistoryQuery & { every: string; consumption?: false | undefined },
  ): Promise<api.History<api.Aggregate>>;
  /** Reads stored readings. Rejects with USAGE if no stored device or metric matches, or more than a million values do. */
  <T extends object = api.Values>(
    options: Given & HistoryQuery & { every?: undefined },
  ): Promise<api.History<api.StoredReading<T>>>;
}

const text = z.string().min(1);
const time = z.union(
  [z.date(), z.number().min(0).max(8e15), text],
  'must be a valid Date, Unix ms, or text such as 7d',
);
export const HISTORY_QUERY = {
  site: text,
  // Refused, since ignoring it would select every device.
  device: z.never('is not an option; use devices, and a login from `lattice user add`'),
  devices: z.array(text).min(1),
  metrics: z.array(text).min(1),
  from: time,
  to: time,
  every: text,
  consumption: z.boolean(),
  cost: z.boolean(),
  signal: z.custom((value) => value instanceof AbortSignal, 'must be an AbortSignal'),
} satisfies Record<keyof Query | 'device', z.ZodType>;

const invalid = (reason: string): LatticeError =>
  new LatticeError('CONFIG_INVALID', reason, { remedy: 'docs/library.md lists the options.' });

export async function readHistory(
  open: OpenExport,
  query: Query,
  valuesMax = VALUES_MAX,
): Promise<api.History<unknown>> {
  const rows: ExportRow[] = [];
  const result = { timeZone: '', warnings: [] as string[] };
  let columns = AGGREGATE_COLUMNS;
  for await (const event of eventsOf(open, query)) {
    if (event.type === 'start') {
      result.timeZone = event.timeZone;
      columns = [...AGGREGATE_COLUMNS, ...(event.extra ?? [])];
    } else if (event.type === 'rows') {
      for (const row of event.rows) rows.push(row);
      if (rows.length > valuesMax) throw tooLarge(valuesMax);
    } else result.warnings = event.warnings;
  }
  const shaped = query.every === undefined ? readingsOf(rows) : rows.map(periodOf(columns, query.consumption));
  return { rows: shaped, ...result };
}

export interface ReadingsQuery extends HistoryQuery {
  /** Called at the end for each reason why readings may be missing. Default: `console.warn`. */
  onWarning?: ((warning: string) => void) | undefined;
}

export async function* streamReadings(open: OpenExport, { onWarning = console.warn, ...query }: ReadingsQuery = {}) {
  if ('every' in query) throw invalid('every: is an option of history, not of readings.');
  let readings: api.StoredReading[] = [];
  for await (const event of eventsOf(open, query)) {
    if (event.type === 'end') for (const warning of event.warnings) onWarning(warning);
    if (event.type !== 'rows') continue;
    // The last reading's values may go on in the next event.
    const complete = readingsOf(event.rows, readings);
    readings = complete.splice(-1);
    yield* complete;
  }
  yield* readings;
}

/** The export's events, with an error thrown. Leaving the loop ends the request. */
async function* eventsOf(open: OpenExport, query: Query) {
  const [fault] = z.strictObject(HISTORY_QUERY).partial().safeParse(query).error?.issues ?? [];
  if (fault !== undefined) throw invalid(`${fault.path.join('.') || 'options'}: ${fault.message}.`);
  const [signal, ended] = [query.signal as AbortSignal | undefined, new AbortController()];
  try {
    signal?.throwIfAborted();
    const response = await open(requestOf(query), AbortSignal.any([ended.signal, ...(signal ? [signal] : [])]));
    for await (const event of readEvents(response)) {
      signal?.throwIfAborted();
      if (event.type === 'error') {
        const detail = textOf(event.facts?.parts ?? [event.detail], (option) => option);
        throw errorOf({ ...event, detail }) ?? new LatticeError('UNREACHABLE', detail);
      }
      yield event;
    }
  } catch (error) {
    signal?.throwIfAborted();
    throw error;
  } finally {
    ended.abort();
  }
}

function requestOf(options: Query): Body {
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

/** Joins a reading's values, which the export sends in consecutive rows. Imported readings may share a millisecond. */
function readingsOf(rows: readonly ExportRow[], readings: api.StoredReading[] = []): api.StoredReading[] {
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
  const remedy = 'Select less, aggregate with `every`, or stream them with `site.readings`.';
  return new LatticeError('USAGE', `The selection has more than ${valuesMax.toLocaleString('en')} values.`, { remedy });
}

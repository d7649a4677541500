import type { Sees } from '../auth/index.ts';
import { LatticeError, phrase } from '../base/errors/index.ts';
import { nextTurn } from '../base/structures/index.ts';
import {
  counterKindOf,
  deviceId,
  guessedKindOf,
  isMeshName,
  isRawField,
  isSameText,
  matchesPattern,
  metricOf,
  type NumberKind,
  unitInName,
} from '../protocol/index.ts';
import { type Calibration, type ConsumptionQuery, consumptionOf, risesLikeTotal } from './consumption/index.ts';
import { type StoredMeter, storedSteps } from './consumption/stored.ts';
import { type Billed, meterBillOf, type Price } from './costs/index.ts';
import { type Era, hasReadings, type MetricFacts, sourceWithin } from './eras.ts';
import type { ExportEvent, ExportRow } from './events.ts';
import { exportMeans, limitTotals } from './means/index.ts';
import { KW_PER_UNIT } from './meters.ts';
import { nearNames } from './near-names.ts';
import { cutAt, lastPeriods, type Periods, periodsOf, QUARTER_MS, widened } from './periods.ts';
import { clipped, type Selection, type TimeRange, timeRangeOf } from './selection.ts';
import type { Source, SurveySource } from './source.ts';
import { type FieldRange, hasExpired } from './summaries.ts';

export interface ExportRequest extends Selection {
  every?: string | undefined;
  /** Cuts the first and last period at `from` and `to`, instead of extending the range to whole periods. */
  clip?: boolean | undefined;
  /** Replaces the range with this many whole periods, the last of which contains `to`. */
  last?: { count: number; every: string } | undefined;
  /** Whether the metrics are counters. Default: by their roles. */
  counter?: boolean | undefined;
  /** Reads all metrics as this kind, whatever their own kinds and the `counter` option say. */
  kind?: NumberKind | undefined;
  onlyCounters?: boolean | undefined;
  approximate?: boolean | undefined;
  cost?: boolean | undefined;
  /** With `cost`: adds columns for the standing charge and the credit that the cost includes. */
  itemize?: boolean | undefined;
  /** Reports how long each metric was above or below these values, in its own unit. Counters are then read as plain measurements. */
  above?: number | undefined;
  below?: number | undefined;
}

export interface ExportSite {
  source: Source;
  timeZone: string;
  nowMs: number;
  /** The periods to aggregate by, overriding the interval in `ExportRequest.every`. Ignored if the request has no `every`. */
  periods?: Periods;
  /** Whether the user may see a device or metric. Those that fail this test are treated as if they were not stored. */
  sees?: Sees | undefined;
  /** What the site knows about a metric besides its name. */
  describe(device: string, metric: string): MetricFacts;
  /** Whether a metric has a role, such as `grid`. It then has a consumption, whatever its kind. */
  hasRole?: ((device: string, metric: string) => boolean) | undefined;
  calibrations?(device: string, metric: string): Calibration[];
  /**
   * Splits all time into eras, oldest first: periods in which the metric's unit and kind stay the same. Each era's own settings replace
   * `describe`, `calibrations` and `timeZone`.
   */
  erasOf?: ((device: string, metric: string) => Era[]) | undefined;
  /** Reads a counter's precomputed consumption for the days in a range, if the store has any. */
  stored?: ((meter: Column & FieldRange, range: TimeRange) => Promise<StoredMeter | undefined>) | undefined;
  /** The site's prices; undefined if they cannot be read. */
  prices?: readonly Price[] | undefined;
}

type Describer = Pick<ExportSite, 'describe' | 'erasOf' | 'hasRole'>;

export interface Column {
  field: string;
  metric: string;
  unit: string;
  kind: NumberKind;
  /** Whether the kind comes only from the name. */
  isGuess: boolean;
  /** Set for a power that is integrated. `unit` and `kind` then describe the result. */
  kwPerUnit?: number | undefined;
  era?: Era | undefined;
}

/** Fields about the reading itself, which are exported only by name. */
export const BOOKKEEPING = new Set(['seq', 'boot', 'tq']);
const AGGREGATES_PER_EVENT = 500;
const PATTERN_CHARS_PER_TURN = 100_000;
/** Limits an export's warnings that a metric does not behave like a meter's total. Further such metrics still get a note in their rows. */
const WARNINGS_MAX = 20;
const TEMPERATURE = /^(?:(?:[°º] ?|deg)?[CF]|Cel|K)$/;
const COUNTER_ADVICE =
  ' To treat a metric as a counter, name it and add --counter, or --kind. To count a power, run `lattice meter set DEVICE:METRIC ROLE`.';
const EXPIRED =
  'Older readings in this range have expired or were lost, and are left out. An hourly export (--every 1h) still covers them.';

/** The selected readings or their aggregates, device by device. Throws USAGE, or the store's error. */
export async function* exportEvents(request: ExportRequest, site: ExportSite): AsyncGenerator<ExportEvent> {
  const { source, timeZone, nowMs, sees = () => true } = site;
  const { range, periods } = spanOf(request, timeZone, nowMs, site.periods);
  const named = (await namedNumbers(request, site)) ?? (await fieldsOfNamed(request.device, site));
  const stored = (named ? [...named.keys()] : await source.devices()).filter((device) => sees(device)).sort();
  // A device may be named as in its topic, such as `Cold room`.
  const names = new Set(stored);
  const wanted = request.device?.map((name) => (!names.has(name) && names.has(deviceId(name)) ? deviceId(name) : name));
  const { selected: devices, warnings } = await select('device', wanted, stored, stored);
  const [extra, limits] = [extraColumns(request), limitsOf(request)];
  if (request.cost && site.prices === undefined) warnings.push('The prices cannot be read, so costs are unknown.');
  yield { type: 'start', timeZone, everyMs: periods?.widthMs, devices: devices.length, ...(extra && { extra }) };
  const units = new Set<string>();
  const [found, known] = [new Set<string>(), new Set<string>()];
  for (const [done, device] of devices.entries()) {
    yield { type: 'rows', done, rows: [] };
    const fields = new Map(
      [...(named?.get(device) ?? (await source.fields(device)))].filter(([field]) => sees(device, field)),
    );
    for (const field of fields.keys()) if (!BOOKKEEPING.has(field)) known.add(field.replace(/_text$/, ''));
    const columns = columnsOf(request, site, device, fields);
    if (columns.length === 0) continue;
    for (const { field } of columns) found.add(field).add(field.replace(/_text$/, ''));
    if (periods !== undefined) {
      for (const column of columns) {
        // Some meters name their running total `power`, which implies watts.
        const mayBeTotal = column.kwPerUnit && request.counter && !site.hasRole?.(device, column.field);
        if (mayBeTotal && (await risesLikeTotal(source, device, column.field))) {
          const { unit } = meaningOf(column.field, column.era?.facts ?? site.describe(device, column.field));
          Object.assign(column, { unit, kind: counterKindOf(column.field), kwPerUnit: undefined });
        }
        const rows: ExportRow[] = [];
        const own = column.era
          ? await inEra(request, site, { ...column.era, device, field: column.field })
          : { site, range, periods };
        if (own === undefined) continue;
        const series = {
          ...column,
          ...own.range,
          device,
          limits,
          approximate: request.approximate,
          costColumns: request.cost ? extra : undefined,
        };
        if (limits.length > 0 && units.add(column.unit || column.metric).size > 1)
          throw new LatticeError(
            'USAGE',
            phrase`One limit cannot serve ${[...units].join(' and ')}; choose one --metric.`,
          );
        const rowsOf = limits.length > 0 ? limitRows : column.kind === 'measurement' ? meanRows : counterRows;
        for await (const row of rowsOf(own.site, series, own.periods, warnings, site)) {
          if (rows.push(row) < AGGREGATES_PER_EVENT) continue;
          yield { type: 'rows', done, rows: rows.splice(0) };
          // Yields to the event loop, since a long gap between readings, sent to a fast client, produces rows without ever waiting for I/O.
          await nextTurn();
        }
        yield { type: 'rows', done, rows };
      }
      continue;
    }
    const scan = { ...range, device, fields: [...new Set(columns.map(({ field }) => field))] };
    const cells = columns.map((column) => ({ ...column, at: scan.fields.indexOf(column.field) }));
    if (!warnings.includes(EXPIRED) && (await hasExpired(source, scan))) warnings.push(EXPIRED);
    for await (const page of source.rows(scan)) {
      const rows: ExportRow[] = [];
      for (const row of page) {
        for (const { at, metric, unit, era } of cells) {
          if (era && (row[0] < era.fromMs || row[0] >= era.toMs)) continue;
          const value = row[at + 1] ?? null;
          if (value !== null) rows.push([row[0], device, metric, typeof value === 'boolean' ? +value : value, unit]);
        }
      }
      yield { type: 'rows', done, rows };
    }
  }
  const kind =
    request.onlyCounters && !request.counter && !request.kind ? 'counter' : periods ? 'numeric metric' : 'metric';
  const patterns = request.metric ?? (kind === 'counter' ? ['*'] : []);
  const metrics = await select(kind, patterns, [...found], [...known].sort());
  yield { type: 'end', warnings: [...warnings, ...metrics.warnings] };
}

/** The time that an export covers, and its periods if it is aggregated. */
function spanOf(request: ExportRequest, timeZone: string, nowMs: number, given?: Periods) {
  const { every, clip, last } = request;
  const typed = timeRangeOf(request, timeZone, nowMs);
  const range = last
    ? lastPeriods(periodsOf(last.every, timeZone), last.count, request.to ? typed.toMs - 1 : nowMs)
    : typed;
  const whole = every === undefined ? undefined : (given ?? periodsOf(every, timeZone));
  const periods = whole && (clip || last) ? cutAt(whole, range) : whole;
  return { periods, range: widened(range, periods) };
}

/** The part of an aggregated export within one era, a period in which the metric's unit and kind are constant. Undefined if empty. */
async function inEra(request: ExportRequest, site: ExportSite, era: Era & FieldRange) {
  // Use the time zone in force when the request or the era ends, whichever is first. `site.timeZone` is the zone at the request's end.
  const { timeZone } = timeRangeOf(request, site.timeZone, site.nowMs).toMs < era.toMs ? site : era;
  const span = spanOf(request, timeZone, site.nowMs);
  const periods = span.periods as Periods;
  const range = clipped(span.range, widened(era, periods));
  if (range.fromMs >= range.toMs || !(await hasReadings(site.source, era))) return undefined;
  const source = sourceWithin(site.source, era);
  return { periods, range, site: { ...site, source, timeZone, calibrations: () => era.calibrations } };
}

function limitsOf({ above, below }: ExportRequest) {
  return Object.entries({ above, below }).flatMap(([side, value]) =>
    value === undefined ? [] : { side, value, sign: side === 'above' ? 1 : -1 },
  );
}

function extraColumns(request: ExportRequest): string[] | undefined {
  const totals = limitsOf(request).flatMap(({ side }) => [`hours_${side}`, `degree_days_${side}`]);
  if (totals.length === 0 && !request.cost) return undefined;
  if (request.every === undefined) throw new LatticeError('USAGE', phrase`--cost, --above and --below need --every.`);
  if (totals.length === 0) return ['cost', 'currency', 'price', ...(request.itemize ? ['standing', 'credit'] : [])];
  if (request.metric?.length && !request.cost) return [...totals, 'hours_unknown'];
  throw new LatticeError('USAGE', phrase`--above and --below need --metric, and cannot be combined with --cost.`);
}

/**
 * Looks up the named devices' fields directly, which avoids listing a large site's devices (that takes seconds). Returns undefined unless
 * every name is the exact name of a stored device.
 */
async function fieldsOfNamed(
  names: readonly string[] = [],
  { source, sees = () => true }: ExportSite,
  only?: readonly string[],
) {
  const found = new Map<string, Map<string, boolean>>();
  for (const name of new Set(names)) {
    const fields = isMeshName(name) && sees(name) ? await source.fields(name, only) : undefined;
    if (!fields?.size) return undefined;
    found.set(name, fields);
  }
  return found.size > 0 ? found : undefined;
}

/**
 * Like `fieldsOfNamed`, but looks up only the requested metrics, and returns undefined unless all are found. This is faster, since listing
 * all fields makes a store search the device's history.
 */
async function namedNumbers({ device, metric = [], every }: ExportRequest, site: ExportSite) {
  if (every === undefined || metric.length === 0 || !metric.every((name) => /^\w+$/.test(name))) return undefined;
  const names = [...new Set(metric)];
  const found = await fieldsOfNamed(device, site, names);
  const isFound = (name: string) =>
    [...(found ?? [])].some(([one, fields]) => fields.get(name) && (site.sees?.(one, name) ?? true));
  return names.every(isFound) ? found : undefined;
}

function isSelected(patterns: readonly string[] | undefined, name: string): boolean {
  return !patterns?.length || patterns.some((pattern) => matchesPattern(pattern.normalize(), name.normalize()));
}

/** The candidates that match, and a warning if some patterns match nothing. Throws USAGE if none of the given patterns matches. */
async function select(kind: string, patterns: readonly string[] = [], candidates: string[], known: string[]) {
  const [selected, unused] = [[] as string[], new Set(patterns)];
  const namesPerTurn = Math.ceil(PATTERN_CHARS_PER_TURN / patterns.join().length);
  for (const [at, name] of candidates.entries()) {
    const matching = patterns.filter((pattern) => isSelected([pattern], name));
    for (const pattern of matching) unused.delete(pattern);
    if (matching.length > 0 || patterns.length === 0) selected.push(name);
    if ((at + 1) % namesPerTurn === 0) await nextTurn();
  }
  return { selected, warnings: unmatched(kind, [...unused], selected, known) };
}

/** No stored device or metric matches the selection. */
export class NoMatchError extends LatticeError {}

function unmatched(kind: string, missing: string[], found: string[], known: string[]): string[] {
  if (missing.length === 0) return [];
  const names = `${known.slice(0, 20).join(', ') || 'none'}${known.length > 20 ? ', …' : ''}`;
  const advice = kind === 'counter' ? COUNTER_ADVICE : '';
  const near = nearNames(missing[0] as string, known, false);
  const text = `No stored ${kind} matches ${missing.map((each) => JSON.stringify(each)).join(' or ')}. Stored: ${names}.${near}`;
  if (found.length === 0) throw new NoMatchError('USAGE', text + advice);
  return [text + advice];
}

/** A numeric field's unit and kind, or undefined unless the field is a counter: a metric from which consumption is computed. */
export function counterOf(site: Describer, device: string, field: string): Column | undefined {
  return countersOf(site, device, field).at(-1);
}

/** Like `counterOf`, for a field whose unit or kind may have changed over time: one column for each period in which it is a counter. */
export function countersOf(site: Describer, device: string, field: string): Column[] {
  return columnsOf({ every: '1d', onlyCounters: true }, site, device, new Map([[field, true]]));
}

/** Returns a metric's unit and kind, guessing from its name any that is not stated. */
export function meaningOf(
  name: string,
  { unit, kind, isGuess }: MetricFacts,
): Pick<Column, 'unit' | 'kind' | 'isGuess'> {
  return {
    unit: unit ?? metricOf(name)?.symbol ?? unitInName(name) ?? '',
    kind: kind ?? guessedKindOf(name, unit),
    isGuess: isGuess || !kind,
  };
}

/** Like `meaningOf`, for a metric that is read as a meter. A power becomes a net meter in kWh, and any other measurement a total. */
export function meterMeaningOf(name: string, facts: MetricFacts): Omit<Column, 'field' | 'metric' | 'era'> {
  const own = meaningOf(name, facts);
  // A power whose unit is unknown is still no total. Its energy has no unit, and so no cost.
  const kwPerUnit = KW_PER_UNIT.get(own.unit || (metricOf(name)?.symbol ?? ''));
  if (own.kind !== 'measurement') return own;
  return {
    ...own,
    isGuess: false,
    ...(kwPerUnit ? { unit: own.unit && 'kWh', kind: 'net', kwPerUnit } : { kind: counterKindOf(name) }),
  };
}

function columnsOf(request: ExportRequest, site: Describer, device: string, fields: Map<string, boolean>): Column[] {
  return [...fields.keys()].sort().flatMap((field): Column[] => {
    const isNumeric = fields.get(field) === true;
    const name = isNumeric ? field : field.replace(/_text$/, '');
    const isNamed = request.metric?.some((typed) => isSameText(field, typed)) === true;
    const isByNameOnly = BOOKKEEPING.has(field) || (request.every !== undefined && isRawField(field));
    if (!isNamed && (isByNameOnly || !isSelected(request.metric, name))) return [];
    return (site.erasOf?.(device, name) ?? [undefined]).flatMap((era) => {
      const plain = meaningOf(name, era?.facts ?? site.describe(device, name));
      const hasConsumption =
        site.hasRole?.(device, name) || (isNamed && KW_PER_UNIT.has(plain.unit || (metricOf(name)?.symbol ?? '')));
      const asked = request.kind ?? (request.counter === false ? 'measurement' : undefined);
      const isMeter = request.every && !asked && (request.counter || (request.onlyCounters && hasConsumption));
      const own = isMeter ? meterMeaningOf(name, plain) : plain;
      const [unit, kind, isGuess] = [isNumeric ? own.unit : '', asked ?? own.kind, asked === undefined && own.isGuess];
      if ((request.every !== undefined && !isNumeric) || (request.onlyCounters && kind === 'measurement')) return [];
      // If a metric has both numbers and text, the text column keeps its `_text` suffix, so that the two columns have different names.
      return [{ ...own, field, metric: fields.has(name) ? field : name, unit, kind, isGuess, era }];
    });
  });
}

type Series = Column &
  FieldRange &
  Pick<ExportRequest, 'approximate'> & { costColumns: string[] | undefined; limits: ReturnType<typeof limitsOf> };

/** Hides the floating-point error of sums and differences. */
const rounded = (amount: number, decimals = 8): number => Number(amount.toFixed(decimals)) + 0;

async function* meanRows({ source, nowMs }: ExportSite, series: Series, periods: Periods): AsyncGenerator<ExportRow> {
  const { device, metric, unit } = series;
  const cost = series.costColumns?.map(() => null) ?? [];
  for await (const { fromMs, min, mean, max, count, coverage, notes } of exportMeans(source, series, periods, nowMs))
    yield [fromMs, device, metric, min, mean, max, count, null, unit, notes.join(' '), null, null, coverage, ...cost];
}

async function* limitRows(site: ExportSite, series: Series, periods: Periods): AsyncGenerator<ExportRow> {
  const { device, metric, unit } = series;
  const means = exportMeans(site.source, series, periods, site.nowMs);
  let next = await means.next();
  for await (const period of limitTotals(site.source, series, periods, site.nowMs)) {
    const { fromMs, toMs, beyond, knownHours, gapHours } = period;
    while (!next.done && next.value.fromMs < fromMs) next = await means.next();
    const own = !next.done && next.value.fromMs === fromMs ? next.value : undefined;
    const { min = null, mean = null, max = null, count = 0, notes = [knownHours > 0 ? 'carried' : 'gap'] } = own ?? {};
    const coverage = own?.coverage ?? rounded((knownHours * 3_600_000) / (toMs - fromMs), 4);
    const note = [...new Set(period.isEstimated ? [...notes, 'estimated'] : notes)].join(' ');
    const totals = beyond.flatMap(({ hours, degreeDays }) =>
      knownHours > 0 ? [rounded(hours, 6), TEMPERATURE.test(unit) ? rounded(degreeDays, 6) : null] : [null, null],
    );
    totals.push(rounded(gapHours, 6));
    yield [fromMs, device, metric, min, mean, max, count, null, unit, note, null, null, coverage, ...totals];
  }
}

async function* counterRows(
  { source, timeZone, calibrations, stored }: ExportSite,
  series: Series,
  periods: Periods,
  warnings: string[],
  allEras: ExportSite,
): AsyncGenerator<ExportRow> {
  const { device, field, metric, unit } = series;
  const kind = series.kind as ConsumptionQuery['kind'];
  const bill = series.costColumns && (await meterBillOf(allEras, series, timeZone));
  const query = { ...series, kind, periods, timeZone, calibrations: calibrations?.(device, field) };
  // Reads by quarter hours if the price varies within a day, since an hourly summary would straddle a rate that starts at half past.
  if (bill?.isTimed) query.periods = { ...periods, stepMs: Math.min(periods.stepMs, QUARTER_MS) };
  const isStored = stored !== undefined && series.era === undefined && bill?.hasOddRates !== true;
  const steps = isStored
    ? await storedSteps(source as SurveySource, query, (range) => stored(series, range), bill?.edgesMs)
    : undefined;
  let [isHidden, isDoubtful] = [false, false];
  const isUnknown = unit === '' && Boolean(metricOf(field)?.symbol);
  const { includesExport } = allEras.describe(device, field);
  const counted: AsyncIterable<Billed> = consumptionOf(source, { ...query, steps, onShare: bill?.onShare });
  for await (const period of bill?.over(counted, periods, warnings) ?? counted) {
    const { fromMs, amount, exported, notes } = period;
    isHidden ||= amount === null;
    isDoubtful ||= notes.has('doubtful');
    if (isUnknown) notes.add('wrong-unit');
    if (includesExport) notes.add('includes-export');
    const flows = amount === null || exported === undefined ? [null, null] : [amount + exported, exported];
    const cost = period.cost?.slice(0, series.costColumns?.length) ?? [];
    const cells = [null, null, null, null, amount, unit, [...notes].join(' '), ...flows, null, ...cost];
    yield [fromMs, device, metric, ...cells.map((cell) => (typeof cell === 'number' ? rounded(cell) : cell))];
  }
  if (includesExport && warnings.length < WARNINGS_MAX)
    warnings.push(
      `${JSON.stringify(metric)} of ${JSON.stringify(device)} includes the export, so its figures are wrong. Give its role to ${JSON.stringify(`${metric}_import`)}.`,
    );
  if (isUnknown && warnings.length < WARNINGS_MAX)
    warnings.push(
      `The unit of ${JSON.stringify(metric)} of ${JSON.stringify(device)} is unknown, so it has no cost. Confirm it on the console's Home page, or see \`lattice metric units\`.`,
    );
  if ((isHidden || isDoubtful) && warnings.length < WARNINGS_MAX) warnings.push(kindWarning(series, isHidden));
}

function kindWarning({ device, metric }: Column & FieldRange, isHidden: boolean): string {
  // The user may paste the suggested command into a shell, so show placeholders if a name contains special characters.
  const names = /^\w[\w./-]* \w[\w./-]*$/.test(`${device} ${metric}`) ? `${device} ${metric}` : 'DEVICE METRIC';
  return (
    `${JSON.stringify(metric)} of ${JSON.stringify(device)} does not behave like a meter's total, so its consumption is ${isHidden ? 'not shown' : 'doubtful'}. ` +
    `Run \`lattice metric set ${names} --kind KIND\` with amount (per interval), net (may fall), daily, total or measurement.`
  );
}

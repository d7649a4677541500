import { bucketStart, HOUR_MS, type Span } from '../../core/base/time/index.ts';
import { escapeName } from '../../core/clients/store-client/index.ts';
import {
  ANY_EDIT,
  deletedFields,
  type EraseRequest,
  HEADER_FIELDS,
  isWholeReading,
  selectsField,
  selectsValue,
} from '../../core/history/index.ts';
import {
  MEASUREMENTS,
  type Point,
  ROLLUP_BUCKET_MS,
  ROLLUP_LEVELS,
  ROLLUP_PARTS,
  rawFieldOf,
  rollupField,
  textField,
} from '../../core/protocol/index.ts';
import { valueAt } from './columns.ts';
import { linesOf } from './export.ts';
import type { Change } from './journal/record.ts';
import { bucketOf, rolledUpMetrics } from './rollups/index.ts';
import type { Database, Field, Measurement, ScanRange, ScanRow, Series } from './types.ts';

/*
 * Tombstones delete whole points. To delete single values, one step reads some whole hours of a device from every policy, and
 * makes one change that deletes those hours and writes back what is left of the readings and their rollups.
 */

/** A step of a deletion reads this many rows of a series, and then continues to the end of the last row's hour. */
const STEP_ROWS = 4_000;
/** Replaces STEP_ROWS when whole rows are deleted. Such a step can be larger, since it has no remaining values to write back. */
const WHOLE_STEP_ROWS = 16_000;
/** The number of rows per series after which a step stops searching for a value to delete. The next step resumes the search. */
const SEARCH_ROWS = 250_000;

interface Source {
  policy: string;
  measurement: Measurement;
  series: Series;
}

/** The rows of one series in a step, `before` and `after` the deletion. A deleted value is null. */
interface Table {
  policy: string;
  key: string;
  tags: Series['tags'];
  fields: Field[];
  before: ScanRow[];
  after: ScanRow[];
}

/** In the order of ROLLUP_PARTS. */
type Summary = [sum: number, count: number, min: number, max: number, last: number];

const nsOf = (ms: number): bigint => BigInt(ms) * 1_000_000n;
const msOf = ([ns]: ScanRow): number => Number((ns < 0n ? ns - 999_999n : ns) / 1_000_000n);
const hourAfter = (ms: number): number => bucketStart(ms, HOUR_MS) + HOUR_MS;
const isRollup = ({ policy }: { policy: string }): boolean => Object.hasOwn(ROLLUP_BUCKET_MS, policy);
/** A field's index in a row; 0 if the table lacks it. */
const columnOf = ({ fields }: Table, name: string): number => fields.findIndex((field) => field.name === name) + 1;

function rangeOf(fromMs: number, toMs: number, rowsMax = Number.POSITIVE_INFINITY): ScanRange {
  return { fromNs: nsOf(fromMs), toNs: nsOf(toMs) - 1n, descending: false, rowsMax };
}

/** Plans the next step of a deletion. Apply the change before anything else changes the store. `lost` gives the hours that lack readings after damage. */
export function planErasure(
  database: Database,
  request: EraseRequest,
  lost: () => Span[],
): { change?: Change; nextMs?: number } {
  const sources = sourcesOf(database, request);
  const lastMs = hourAfter(request.toMs - 1);
  const searchedMs = request.startMs ?? bucketStart(request.fromMs, HOUR_MS);
  const foundMs = sources.reduce((toMs, source) => search(source, request, searchedMs, toMs), lastMs);
  const startMs = Math.min(foundMs, Math.max(searchedMs, lost().find(([, toMs]) => toMs > searchedMs)?.[0] ?? lastMs));
  if (startMs >= lastMs) return {};
  if (startMs > (request.startMs ?? startMs)) return { nextMs: startMs };
  const endOf = (toMs: number, rowsMax: number): number =>
    sources.reduce((endMs, { measurement, series }) => {
      const row = measurement.page(series, [], rangeOf(startMs, endMs, rowsMax))[rowsMax - 1];
      return row === undefined ? endMs : hourAfter(msOf(row));
    }, toMs);
  const isDefault = ({ policy }: Table): boolean => policy === database.defaultPolicy?.name;
  const nextOf = (endMs: number) => (endMs < lastMs ? { nextMs: endMs } : {});
  const changeOf = ({ fromNs, toNs }: ScanRange, rewrite: { policy?: string; lines: string }[]): Change => ({
    type: 'deleteRange',
    database: database.name,
    measurement: MEASUREMENTS.reading,
    keys: [...new Set(sources.map(({ series }) => series.key))],
    fromNs: String(fromNs),
    toNs: String(toNs),
    rewrite,
  });
  if (isWholeReading(request) && startMs >= request.fromMs && startMs + HOUR_MS <= request.toMs) {
    // Nothing is left of these hours, so their rollups need not be read.
    const endMs = endOf(bucketStart(request.toMs, HOUR_MS), WHOLE_STEP_ROWS);
    const range = rangeOf(startMs, endMs);
    const raw = sources.filter((source) => !isRollup(source)).map((source) => tableOf(source, range));
    if (raw.every((table) => keptIn(database, table, request).size === 0)) {
      const marks = raw.filter(isDefault).flatMap((table) => markLines({ ...table, after: [] }, request));
      return { change: changeOf(range, [{ lines: marks.join('\n') }]), ...nextOf(endMs) };
    }
  }
  const endMs = endOf(lastMs, STEP_ROWS);
  const next = nextOf(endMs);
  const tables = sources.map((source) => tableOf(source, rangeOf(startMs, endMs)));
  const readings = tables.filter(isDefault);
  for (const table of tables) if (!isRollup(table)) eraseReadings(table, request, keptIn(database, table, request));
  const finer = [readings];
  for (const level of ROLLUP_LEVELS) {
    const rollups = tables.filter(({ policy }) => policy === level);
    for (const table of rollups) eraseRollups(table, ROLLUP_BUCKET_MS[level], finer, request, lost());
    finer.push(rollups);
  }
  const changedMs = tables.flatMap(({ before, after }) => after.filter((row, at) => row !== before[at]).map(msOf));
  if (changedMs.length === 0) return next;
  changedMs.sort((one, other) => one - other);
  const range = rangeOf(bucketStart(changedMs[0] as number, HOUR_MS), hourAfter(changedMs.at(-1) as number));
  const isLeft = ([ns, ...values]: ScanRow): boolean =>
    ns >= range.fromNs && ns <= range.toNs && values.some((one) => one !== null);
  const rewrite = tables.map(({ policy, key, fields, after }) => ({
    policy,
    lines: linesOf(key, fields, after.filter(isLeft)),
  }));
  const marks = readings.flatMap((table) => markLines(table, request));
  return { change: changeOf(range, [...rewrite, { lines: marks.join('\n') }]), ...next };
}

/**
 * Returns the start of the first hour with a value that the request deletes, or `toMs` if there is none. After SEARCH_ROWS rows without a
 * match, returns the hour reached so far.
 */
function search(source: Source, request: EraseRequest, fromMs: number, toMs: number): number {
  const { measurement, series } = source;
  const fields = [...measurement.fields.values()].filter(({ name }) => {
    const metric = isRollup(source) ? /^(.*)_(?:min|max)$/s.exec(name)?.[1] : name;
    return metric !== undefined && selectsField(request, metric);
  });
  let rows = 0;
  for (const run of measurement.runs(series, rangeOf(fromMs, toMs))) {
    let first = rows > SEARCH_ROWS || isWholeReading(request) ? run.from : run.to;
    for (const { id, type } of fields) {
      const column = run.column(id);
      for (let at = run.from; column !== undefined && at < first; at++) {
        const value = valueAt(column, at, type);
        if (value !== null && selectsValue(request, value)) first = at;
      }
    }
    if (first < run.to) return bucketOf(run, first, HOUR_MS);
    rows += run.to - run.from;
  }
  return toMs;
}

export function isOfDevice(site: string, device: string): (series: Series) => boolean {
  // Tests the key first, since parsing every series' tags is slow.
  const tag = `,device=${escapeName(device)},`;
  return (one) => one.key.includes(tag) && one.tags.get('device') === device && one.tags.get('site') === site;
}

function sourcesOf(database: Database, { site, device = '' }: EraseRequest): Source[] {
  return database.policies.flatMap((policy) => {
    const view = policy.measurement(MEASUREMENTS.reading);
    const measurement = view?.stored ?? view;
    const found = measurement?.series().filter(isOfDevice(site, device)) ?? [];
    return found.map((series) => ({ policy: policy.name, measurement: measurement as Measurement, series }));
  });
}

function tableOf({ policy, measurement, series }: Source, range: ScanRange): Table {
  const runs = [...measurement.runs(series, range)];
  const fields = [...measurement.fields.values()].filter(({ id }) => runs.some((run) => run.column(id) !== undefined));
  const before = measurement.page(series, fields, range);
  return { policy, key: series.key, tags: series.tags, fields, before, after: [...before] };
}

function eraseReadings(table: Table, request: EraseRequest, kept: Map<bigint, string[]>): void {
  const { fields, before, after } = table;
  const selected = fields
    .filter(({ name }) => selectsField(request, name))
    .map(({ name }) => [name, textField(name), rawFieldOf(name)].map((each) => columnOf(table, each)).filter(Boolean));
  const isValue = (value: unknown, column: number): boolean =>
    column > 0 && value !== null && !HEADER_FIELDS.has(fields[column - 1]?.name ?? '');
  for (const [at, row] of before.entries()) {
    if (msOf(row) < request.fromMs || msOf(row) >= request.toMs) continue;
    const columns = selected.filter(([column = 0]) => row[column] !== null && selectsValue(request, row[column]));
    if (columns.length === 0 && !isWholeReading(request)) continue;
    const left: ScanRow = [...row];
    const deleted = columns.flat().filter((column) => !kept.get(row[0])?.includes(fields[column - 1]?.name ?? ''));
    if (kept.has(row[0]) && deleted.every((column) => row[column] === null)) continue;
    for (const column of deleted) left[column] = null;
    after[at] = left.some(isValue) ? left : (left.fill(null, 1) as ScanRow);
  }
}

/**
 * Recomputes each bucket from the finest source that still has all of its values. Without one, the summary cannot be corrected: it
 * is deleted if it is known to hold a selected value, or if its `lost` readings may, since it would outlast their return.
 */
function eraseRollups(
  table: Table,
  bucketMs: number,
  finer: readonly Table[][],
  request: EraseRequest,
  lost: Span[],
): void {
  const { before, after } = table;
  const metrics = rolledUpMetrics({ fields: new Map(table.fields.map((field) => [field.name, field])) });
  for (const { name } of metrics) {
    if (!selectsField(request, name)) continue;
    const columns = columnsOf(table, name);
    const [, , min = 0, max = 0] = columns;
    const sources = finer.map((tables) => ({
      had: summariesOf(tables, 'before', name, bucketMs),
      has: summariesOf(tables, 'after', name, bucketMs),
    }));
    for (const [at, row] of before.entries()) {
      const [startMs, count] = [msOf(row), Number(row[columns[1] as number])];
      const counts = sources.map(({ had, has }) => [had, has].map((all) => all.get(startMs)?.[1] ?? 0));
      const whole = counts.findIndex(([had = 0]) => had >= count);
      const isWithin = startMs >= request.fromMs && startMs + bucketMs <= request.toMs;
      const isTouched = startMs < request.toMs && startMs + bucketMs > request.fromMs;
      const isLost = isTouched && lost.some(([fromMs, toMs]) => fromMs <= startMs && startMs < toMs);
      const isExtreme = [row[min], row[max]].some((value) => selectsValue(request, value));
      const isBetween = Number(row[min]) < Number(request.value) && Number(request.value) < Number(row[max]);
      const isHit = isLost ? isExtreme || isBetween : isWithin && isExtreme;
      const isChanged = counts.some(([had, has], source) => had !== has && (whole < 0 || source === whole));
      if (count === 0 || !(isChanged || (whole < 0 && isHit))) continue;
      const left: ScanRow = [...(after[at] as ScanRow)];
      for (const [part, column] of columns.entries()) left[column] = sources[whole]?.has.get(startMs)?.[part] ?? null;
      after[at] = left;
    }
  }
}

function columnsOf(table: Table, metric: string): number[] {
  return ROLLUP_PARTS.map((part) => columnOf(table, isRollup(table) ? rollupField(metric, part) : metric));
}

function summariesOf(tables: readonly Table[], when: 'before' | 'after', metric: string, bucketMs: number) {
  const found = new Map<number, Summary>();
  const parts = tables.flatMap((table) => {
    const columns = columnsOf(table, metric);
    const rows = table[when].filter((row) => columns.every((column) => column > 0 && row[column] !== null));
    return rows.map((row) => ({ row, columns, isSingle: !isRollup(table) }));
  });
  for (const { row, columns, isSingle } of parts.sort((one, other) => Number(one.row[0] - other.row[0]))) {
    const [sum, count, min, max, last] = columns.map((column) => Number(row[column])) as Summary;
    const startMs = bucketStart(msOf(row), bucketMs);
    const known = found.getOrInsertComputed(startMs, (): Summary => [0, 0, min, max, last]);
    const total = known[1] + (isSingle ? 1 : count);
    found.set(startMs, [known[0] + sum, total, Math.min(known[2], min), Math.max(known[3], max), last]);
  }
  return found;
}

/**
 * The series key for deletion marks: the points that record what the deletion made at `atMs` does to this table's readings. See `markOf`.
 */
function markKey({ tags }: Table, { atMs }: Pick<EraseRequest, 'atMs'>): string {
  const sorted = [...new Map(tags).set('edit', String(atMs))].sort(([one], [other]) => (one < other ? -1 : 1));
  return [MEASUREMENTS.deletion, ...sorted.map((tag) => tag.map(escapeName).join('='))].join();
}

/** Returns, by timestamp, the fields that the deletion must keep because their values were received after it was requested. */
function keptIn(database: Database, table: Table, request: EraseRequest): Map<bigint, string[]> {
  const marks = database.defaultPolicy?.measurement(MEASUREMENTS.deletion);
  const [first, last] = [table.before[0], table.before.at(-1)];
  const kept = new Map<bigint, string[]>();
  if (!marks?.fields.has('kept') || first === undefined || last === undefined) return kept;
  const fields = ['kept', 'receivedMs'].flatMap((name) => marks.fields.get(name) ?? []);
  for (const edit of [ANY_EDIT, request]) {
    const series = marks.find(markKey(table, edit));
    for (const [ns, names, receivedMs] of series
      ? marks.page(series, fields, rangeOf(msOf(first), msOf(last) + 1))
      : [])
      if (names !== null && (edit === request || Number(receivedMs) > request.atMs))
        kept.set(ns, [...(kept.get(ns) ?? []), ...String(names).split(',')]);
  }
  return kept;
}

/**
 * Returns line protocol for points that record which readings were deleted, so that `lattice status` and a hub do not report them as lost.
 */
function markLines(table: Table, request: EraseRequest): string[] {
  const key = markKey(table, request);
  return table.before.flatMap((row, at) => {
    if (row === table.after[at]) return [];
    const had: Record<string, unknown> = {};
    table.fields.forEach(({ name }, column) => {
      if (row[column + 1] !== null) had[name] = row[column + 1];
    });
    const isWhole = table.after[at]?.every((value, column) => column === 0 || value === null);
    const fields = deletedFields(had as Point['fields'], isWhole);
    let text = '';
    for (const name in fields) text += `${text && ','}${name}=${fields[name]}i`;
    return text === '' ? [] : `${key} ${text} ${row[0]}`;
  });
}

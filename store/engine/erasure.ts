import { getOrCreate } from '../../core/collections/index.ts';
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
import { escapeName } from '../../core/store-client/index.ts';
import { bucketStart } from '../../core/time/index.ts';
import { linesOf } from './export.ts';
import type { Change } from './journal/record.ts';
import { rolledUpMetrics } from './rollups/index.ts';
import type { Database, Field, Measurement, ScanRange, ScanRow, Series } from './types.ts';

/*
 * Tombstones delete whole points. To delete single values, one step reads some whole hours of a device from every policy, and
 * makes one change that deletes those hours and writes back what is left of the readings and their rollups.
 */

const HOUR_MS = ROLLUP_BUCKET_MS['1h'];
/** A step ends with the hour of this many rows. */
const STEP_ROWS = 4_000;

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

/** Plans the next step of a deletion. Apply the change before anything else changes the store. */
export function planErasure(database: Database, request: EraseRequest): { change?: Change; nextMs?: number } {
  const sources = sourcesOf(database, request);
  const [startMs, lastMs] = [request.startMs ?? bucketStart(request.fromMs, HOUR_MS), hourAfter(request.toMs - 1)];
  let endMs = lastMs;
  for (const { measurement, series } of sources) {
    const row = measurement.page(series, [], rangeOf(startMs, endMs, STEP_ROWS))[STEP_ROWS - 1];
    if (row !== undefined) endMs = hourAfter(msOf(row));
  }
  const next = endMs < lastMs ? { nextMs: endMs } : {};
  const tables = sources.map((source) => tableOf(source, rangeOf(startMs, endMs)));
  const readings = tables.filter(({ policy }) => policy === database.defaultPolicy?.name);
  for (const table of tables) if (!isRollup(table)) eraseReadings(table, request, keptIn(database, table, request));
  const finer = [readings];
  for (const level of ROLLUP_LEVELS) {
    const rollups = tables.filter(({ policy }) => policy === level);
    for (const table of rollups) eraseRollups(table, ROLLUP_BUCKET_MS[level], finer, request);
    finer.push(rollups);
  }
  const changedMs = tables.flatMap(({ before, after }) => after.filter((row, at) => row !== before[at]).map(msOf));
  if (changedMs.length === 0) return next;
  changedMs.sort((one, other) => one - other);
  const { fromNs, toNs } = rangeOf(bucketStart(changedMs[0] as number, HOUR_MS), hourAfter(changedMs.at(-1) as number));
  const isLeft = ([ns, ...values]: ScanRow): boolean =>
    ns >= fromNs && ns <= toNs && values.some((one) => one !== null);
  const rewrite = tables.map(({ policy, key, fields, after }) => ({
    policy,
    lines: linesOf(key, fields, after.filter(isLeft)),
  }));
  const change: Change = {
    type: 'deleteRange',
    database: database.name,
    measurement: MEASUREMENTS.reading,
    keys: [...new Set(tables.map(({ key }) => key))],
    fromNs: String(fromNs),
    toNs: String(toNs),
    rewrite: [...rewrite, { lines: readings.flatMap((table) => markLines(table, request)).join('\n') }],
  };
  return { change, ...next };
}

function sourcesOf(database: Database, { site, device = '' }: EraseRequest): Source[] {
  // Tests the key first, since parsing every series' tags is slow.
  const tag = `,device=${escapeName(device)},`;
  const isOwn = (one: Series): boolean =>
    one.key.includes(tag) && one.tags.get('device') === device && one.tags.get('site') === site;
  return database.policies.flatMap((policy) => {
    const view = policy.measurement(MEASUREMENTS.reading);
    const measurement = view?.stored ?? view;
    const found = measurement?.series().filter(isOwn) ?? [];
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
 * is deleted if it is known to hold a selected value.
 */
function eraseRollups(table: Table, bucketMs: number, finer: readonly Table[][], request: EraseRequest): void {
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
      const isHit = isWithin && [row[min], row[max]].some((value) => selectsValue(request, value));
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
    const known = getOrCreate(found, startMs, (): Summary => [0, 0, min, max, last]);
    const total = known[1] + (isSingle ? 1 : count);
    found.set(startMs, [known[0] + sum, total, Math.min(known[2], min), Math.max(known[3], max), last]);
  }
  return found;
}

/** The series of a deletion's marks on a table's readings; see `markOf`. */
function markKey({ tags }: Table, { atMs }: Pick<EraseRequest, 'atMs'>): string {
  const sorted = [...new Map(tags).set('edit', String(atMs))].sort(([one], [other]) => (one < other ? -1 : 1));
  return [MEASUREMENTS.deletion, ...sorted.map((tag) => tag.map(escapeName).join('='))].join();
}

/** The fields that arrived after the deletion, by timestamp. */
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

/** Marks the step's deleted readings, by which `lattice status` and a hub distinguish them from a loss. */
function markLines(table: Table, request: EraseRequest): string[] {
  const key = markKey(table, request);
  return table.before.flatMap((row, at) => {
    if (row === table.after[at]) return [];
    const had = table.fields.map(({ name }, column) => [name, row[column + 1]]).filter(([, value]) => value !== null);
    const isWhole = table.after[at]?.every((value, column) => column === 0 || value === null);
    const fields = Object.entries(deletedFields(Object.fromEntries(had) as Point['fields'], isWhole));
    return fields.length === 0 ? [] : `${key} ${fields.map(([name, value]) => `${name}=${value}i`)} ${row[0]}`;
  });
}

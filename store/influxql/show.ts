import { LatticeError } from '../../core/base/errors/index.ts';
import { compareBytes } from '../../core/inputs/line-protocol/index.ts';
import type { Measurement, RetentionPolicy, Series } from '../engine/index.ts';
import type { Expr, MeasurementSource, Page, Statement } from './ast.ts';
import { databaseOf, policyOf, type QueryContext } from './context.ts';
import { formatDuration } from './duration.ts';
import { refsOf } from './expression.ts';
import { splitTime, TIME_MAX_NS, TIME_MIN_NS } from './plan/index.ts';
import type { ResultSeries, ResultValue, StatementResult } from './result.ts';
import { bindCondition, FieldReader } from './select/index.ts';
import { checkTagOperators, measurementFilter, refuseSystemNames, tagValuesWhere } from './show-conditions.ts';
import { seriesWithPoints } from './show-series.ts';
import { type Found, matching, tagKeysIn, visible } from './sources.ts';

type Show = Extract<Statement, { type: `show${'Measurements' | 'Series' | 'TagKeys' | 'TagValues' | 'FieldKeys'}` }>;

export function showDatabases(context: QueryContext): StatementResult {
  return list(
    'databases',
    ['name'],
    context.engine.databases().map((database) => [database.name]),
  );
}

export function showPolicies(name: string | undefined, context: QueryContext): StatementResult {
  const columns = ['name', 'duration', 'shardGroupDuration', 'replicaN', 'default'];
  const rows = databaseOf(context, name).policies.map((policy) => [
    policy.name,
    formatDuration(policy.durationNs),
    formatDuration(shardDurationNs(policy.durationNs)),
    1,
    policy.isDefault,
  ]);
  return { series: [{ columns, values: rows, isTimed: false }] };
}

const NS_PER_DAY = 86_400_000_000_000n;

/** influxd's default shard group duration, shown only because clients expect the column. */
function shardDurationNs(durationNs: bigint): bigint {
  if (durationNs === 0n || durationNs > 180n * NS_PER_DAY) return 7n * NS_PER_DAY;
  return durationNs < 2n * NS_PER_DAY ? NS_PER_DAY / 24n : NS_PER_DAY;
}

export async function showContents(statement: Show, context: QueryContext): Promise<StatementResult> {
  const { rows } = statement;
  const { where, ...unfiltered } = statement;
  const { fromNs, toNs, rest } = splitTime(where, context.nowNs);
  const hasTime = fromNs !== undefined || toNs !== undefined;
  if (hasTime && statement.type === 'showMeasurements') {
    throw new LatticeError('QUERY_SYNTAX', "SHOW MEASUREMENTS doesn't support time in WHERE clause");
  }
  if (statement.type !== 'showMeasurements' && rest !== undefined) refuseSystemNames(rest);
  if (hasTime && statement.type === 'showSeries') {
    const range = { fromNs: fromNs ?? TIME_MIN_NS, toNs: toNs ?? TIME_MAX_NS };
    return seriesList(
      await seriesWithPoints(measurementsFor(statement, context, undefined), rest, range, context),
      rows,
    );
  }
  if (statement.type !== 'showMeasurements' && rest !== undefined) checkTagOperators(rest);
  // SHOW MEASUREMENTS and SHOW TAG VALUES evaluate the WHERE themselves, so their series are not filtered here.
  const hasOwnFilter = statement.type === 'showMeasurements' || statement.type === 'showTagValues';
  const found = seriesByMeasurement(hasOwnFilter ? unfiltered : statement, context);
  const result = contentsOf(statement, found, rest);
  // Field conditions give a warning rather than an error: influxd ignores them too, and Grafana's query editor may send them.
  const ignored = refsOf(statement.type === 'showMeasurements' ? undefined : rest).find(({ name, cast }) => {
    if (cast === 'tag' || (name === 'value' && statement.type === 'showTagValues')) return false;
    return found.some(({ measurement }) => measurement.fields.has(name));
  });
  if (ignored === undefined) return result;
  return {
    ...result,
    messages: [{ level: 'warning', text: `the condition on the field ${ignored.name} was ignored` }],
  };
}

function contentsOf(statement: Show, found: readonly Found[], rest: Expr | undefined): StatementResult {
  const { rows } = statement;
  switch (statement.type) {
    case 'showMeasurements':
      return list(
        'measurements',
        ['name'],
        slice(
          found.filter(measurementFilter(rest)).map(({ measurement }) => [measurement.name]),
          rows,
        ),
      );
    case 'showSeries':
      return seriesList(found.flatMap(({ series }) => series.map((one) => one.key)).sort(compareBytes), rows);
    case 'showTagKeys':
      return perMeasurement(found, rows, ['tagKey'], ({ series }) => tagKeysIn(series).map((key) => [key]));
    case 'showTagValues':
      return perMeasurement(found, rows, ['key', 'value'], (one) => tagValuesWhere(one, statement.key, rest));
    default:
      return perMeasurement(found, rows, ['fieldKey', 'fieldType'], ({ measurement }) =>
        [...measurement.fields.values()]
          .sort((a, b) => compareBytes(a.name, b.name))
          .map((field) => [field.name, field.type]),
      );
  }
}

/**
 * The measurements and series that match a FROM (default: every policy) and a tag condition. Time conditions are ignored, as by
 * influxd's index; Grafana sends one with SHOW TAG VALUES.
 */
export function seriesByMeasurement(
  statement: { database?: string; sources: MeasurementSource[]; where?: Expr },
  context: QueryContext,
  only?: RetentionPolicy,
): Found[] {
  const rest = splitTime(statement.where, context.nowNs).rest;
  const found: Found[] = [];
  for (const measurement of measurementsFor(statement, context, only)) {
    const fields = new FieldReader(measurement);
    const all = measurement.series();
    const series = rest === undefined ? all : all.filter((one) => bindCondition(rest, one, fields) !== false);
    if (series.length > 0) found.push({ measurement, series });
  }
  const byName = [...Map.groupBy(found, ({ measurement }) => measurement.name).values()];
  return byName.map(united).sort((a, b) => compareBytes(a.measurement.name, b.measurement.name));
}

/** Merges a measurement found in several policies, deduplicating its series. */
function united(found: readonly Found[]): Found {
  const [first] = found as [Found];
  if (found.length === 1) return first;
  const byKey = new Map<string, Series>();
  for (const { series } of found) for (const one of series) if (!byKey.has(one.key)) byKey.set(one.key, one);
  return { ...first, series: [...byKey.values()] };
}

function measurementsFor(
  statement: { database?: string; sources: MeasurementSource[] },
  context: QueryContext,
  only: RetentionPolicy | undefined,
): Measurement[] {
  const base = databaseOf(context, statement.database);
  const all = only === undefined ? base.policies : [only];
  const views = [...(context.views?.values() ?? [])].flat();
  if (statement.sources.length === 0)
    return all.flatMap((policy) => visible(context, policy.measurements())).concat(views);
  const stored = statement.sources.flatMap((source) => {
    const database = source.database === undefined ? base : databaseOf(context, source.database);
    const policies =
      source.policy === undefined
        ? only === undefined
          ? database.policies
          : all
        : [policyOf(context, database, source.policy)];
    return policies.flatMap((policy) => visible(context, matching(policy, source.match)));
  });
  return stored.concat(views);
}

function perMeasurement(
  found: readonly Found[],
  page: Page,
  columns: string[],
  rowsOf: (found: Found) => ResultValue[][],
): StatementResult {
  const series = found.map((one): ResultSeries => {
    return { name: one.measurement.name, columns, values: slice(rowsOf(one), page), isTimed: false };
  });
  return { series: series.filter((one) => one.values.length > 0) };
}

function seriesList(keys: string[], page: Page): StatementResult {
  return list(
    undefined,
    ['key'],
    slice(keys, page).map((key) => [key]),
  );
}

function list(name: string | undefined, columns: string[], values: ResultValue[][]): StatementResult {
  if (values.length === 0 && name !== 'databases') return {};
  return { series: [{ ...(name === undefined ? {} : { name }), columns, values, isTimed: false }] };
}

function slice<T>(rows: T[], page: Page): T[] {
  return rows.slice(page.offset, page.limit === 0 ? undefined : page.offset + page.limit);
}

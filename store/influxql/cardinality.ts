import { RE2JS } from 're2js';
import { LatticeError } from '../../core/base/errors/index.ts';
import { compareBytes } from '../../core/inputs/line-protocol/index.ts';
import type { Series } from '../engine/index.ts';
import type { CardinalityStatement, Dimension, KeyMatch, MeasurementSource } from './ast.ts';
import { databaseOf, policyOf, type QueryContext } from './context.ts';
import { refsOf } from './expression.ts';
import { splitTime } from './plan/index.ts';
import type { ResultSeries, StatementResult } from './result.ts';
import { sortedKeys, subsetOf, type Tags } from './select/index.ts';
import { seriesByMeasurement } from './show.ts';
import { tagValuesWhere } from './show-conditions.ts';
import { type Found, tagKeysIn } from './sources.ts';

const EVERY_MEASUREMENT: MeasurementSource = { type: 'measurement', match: RE2JS.compile('.+') };

/** SHOW … CARDINALITY in influxd's result format, but always exact. Throws QUERY_SYNTAX or STORE_NOT_FOUND. */
export function showCardinality(statement: CardinalityStatement, context: QueryContext): StatementResult {
  const { of, isExact, sources, where, groupBy, rows } = statement;
  const isPlain = !isExact && sources.length + groupBy.length + rows.limit + rows.offset === 0 && where === undefined;
  if (isPlain && (of === 'SERIES' || of === 'MEASUREMENT')) {
    const count = countOf(statement, seriesByMeasurement(statement, context));
    return { series: [{ columns: ['cardinality estimation'], values: [[count]], isTimed: false }] };
  }
  const found = selected(statement, context);
  const keys = groupKeys(groupBy, found);
  const series = (of === 'MEASUREMENT' ? [found] : found.map((one) => [one])).flatMap((some) => {
    const name = of === 'MEASUREMENT' ? {} : { name: (some[0] as Found).measurement.name };
    return groupsOf(some, keys).flatMap(({ tags, members }): ResultSeries[] => {
      const count = countOf(statement, members);
      // Any OFFSET gives no result, since LIMIT and OFFSET apply to the rows of each series, and there is only one row.
      if (count === 0 || rows.offset > 0) return [];
      return [{ ...name, ...(keys.length > 0 && { tags }), columns: ['count'], values: [[count]], isTimed: false }];
    });
  });
  return { series };
}

/** The series that a SHOW … CARDINALITY counts. It reads one retention policy, since influxd runs these as a SELECT. */
function selected(statement: CardinalityStatement, context: QueryContext): Found[] {
  const { of, where } = statement;
  const { fromNs, toNs } = splitTime(where, context.nowNs);
  if (fromNs !== undefined || toNs !== undefined) {
    const what = of === 'FIELD KEY' ? of : `${of} EXACT`;
    throw new LatticeError('QUERY_SYNTAX', `SHOW ${what} CARDINALITY doesn't support time in WHERE clause`);
  }
  const sources = (statement.sources.length > 0 ? statement.sources : [EVERY_MEASUREMENT]).map((source) => {
    const database = databaseOf(context, source.database ?? statement.database);
    return { ...source, database: database.name, policy: policyOf(context, database, source.policy).name };
  });
  const database = sources[0]?.database as string;
  // Leaves the WHERE of TAG VALUES to countOf(), since `value` in it means the tag's value rather than a field.
  const found = seriesByMeasurement({ database, sources, ...(where && of !== 'TAG VALUES' && { where }) }, context);
  const refs = refsOf(where).filter(({ name, cast }) => cast !== 'tag' && (of !== 'TAG VALUES' || name !== 'value'));
  if (found.some(({ measurement }) => refs.some(({ name }) => measurement.fields.has(name)))) {
    throw new LatticeError('QUERY_SYNTAX', `SHOW ${of} CARDINALITY doesn't support fields in WHERE clause`);
  }
  return found;
}

function groupKeys(groupBy: readonly Dimension[], found: readonly Found[]): string[] {
  const all = found.flatMap(({ series }) => tagKeysIn(series));
  const keys = groupBy.flatMap((dimension) => {
    if (dimension.type === 'tag') return [dimension.name];
    if (dimension.type === 'wildcard') return all;
    if (dimension.type === 'regex') return all.filter((key) => dimension.regex.test(key));
    throw new LatticeError('QUERY_SYNTAX', 'CARDINALITY can only be grouped by tags');
  });
  return sortedKeys(keys);
}

interface Group {
  tags: Record<string, string>;
  members: Found[];
}

function groupsOf(found: readonly Found[], keys: readonly string[]): Group[] {
  const groups = new Map<string, Group>();
  for (const { measurement, series } of found) {
    const tagsOf = (one: Series): Tags => subsetOf((key) => one.tags.get(key), keys);
    for (const [id, some] of Map.groupBy(series, (one) => tagsOf(one).id)) {
      const group = groups.getOrInsertComputed(
        id,
        (): Group => ({ tags: tagsOf(some[0] as Series).values, members: [] }),
      );
      group.members.push({ measurement, series: some });
    }
  }
  return [...groups].sort(([a], [b]) => compareBytes(a, b)).map(([, group]) => group);
}

function countOf({ of, key, where }: CardinalityStatement, found: readonly Found[]): number {
  const count = (one: Found): number => {
    switch (of) {
      case 'MEASUREMENT':
        return 1;
      case 'SERIES':
        return one.series.length;
      case 'FIELD KEY':
        return one.measurement.fields.size;
      case 'TAG KEY':
        return tagKeysIn(one.series).length;
      case 'TAG VALUES':
        return new Set(tagValuesWhere(one, key as KeyMatch, where).map(([, value]) => value)).size;
    }
  };
  return found.reduce((sum, one) => sum + count(one), 0);
}

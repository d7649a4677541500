import { RE2JS } from 're2js';
import { compareBytes } from '../../core/inputs/line-protocol/index.ts';
import { isView, VIEWS } from '../../core/protocol/index.ts';
import type { Measurement, RetentionPolicy, Series } from '../engine/index.ts';
import { cachedFold } from '../engine/index.ts';
import type { MeasurementSource, Statement } from './ast.ts';
import { databaseOf, policyOf, type QueryContext } from './context.ts';

export interface Found {
  measurement: Measurement;
  series: readonly Series[];
}

/** The measurements that match a source, sorted by name. Throws STORE_NOT_FOUND for a missing database or policy. */
export function measurementsOf(context: QueryContext, source: MeasurementSource): Measurement[] {
  const database = databaseOf(context, source.database);
  const policy = policyOf(context, database, source.policy);
  const view = context.views?.get(database.name)?.find(({ name }) => name === source.match);
  return view ? [view] : visible(context, matching(policy, source.match));
}

/** The views that a statement reads. SHOW MEASUREMENTS finds one without naming it, and so does SHOW TAG for Grafana's ad hoc filters. */
export function viewsIn(statement: Statement): { name: string; database: string | undefined }[] {
  if (!('sources' in statement) || statement.type === 'delete' || statement.type === 'dropSeries') return [];
  const base = 'database' in statement ? statement.database : undefined;
  const listed = statement.type === 'showMeasurements' ? Object.values(VIEWS) : [];
  const implied =
    statement.type === 'showTagKeys' || statement.type === 'showTagValues' ? Object.values(VIEWS) : listed;
  if (statement.sources.length === 0) return implied.map((name) => ({ name, database: base }));
  return statement.sources.flatMap((source) => {
    if (source.type === 'subquery') return viewsIn(source.statement);
    const { match, database = base } = source;
    const names = typeof match === 'string' ? [match].filter(isView) : listed.filter((name) => match.test(name));
    return names.map((name) => ({ name, database }));
  });
}

export function visible({ narrow }: QueryContext, measurements: Measurement[]): Measurement[] {
  return narrow === undefined ? measurements : measurements.flatMap(narrow);
}

export function matching(policy: RetentionPolicy, match: string | RE2JS): Measurement[] {
  if (match instanceof RE2JS) return policy.measurements().filter((measurement) => match.test(measurement.name));
  const measurement = policy.measurement(match);
  return measurement === undefined ? [] : [measurement];
}

/** Cached because dashboard menus repeat these queries. Series lists are immutable, so entries never go stale. */
const tagValues = new WeakMap<readonly Series[], Map<string, readonly string[]>>();
const tagKeys = cachedFold(
  () => new Set<string>(),
  (found, { tags }) => {
    for (const [key] of tags) found.add(key);
  },
);

/** The distinct tag keys of these series, sorted. */
export function tagKeysIn(some: readonly Series[]): readonly string[] {
  return [...tagKeys(some)].sort(compareBytes);
}

/** The distinct values of one tag in these series, sorted. */
export function tagValuesIn(some: readonly Series[], key: string): readonly string[] {
  const byKey = tagValues.getOrInsertComputed(some, () => new Map<string, readonly string[]>());
  let values = byKey.get(key);
  if (values === undefined) {
    const found = new Set<string>();
    for (const { tags } of some) {
      const value = tags.get(key);
      if (value !== undefined) found.add(value);
    }
    values = [...found].sort(compareBytes);
    byKey.set(key, values);
  }
  return values;
}

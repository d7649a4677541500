import { RE2JS } from 're2js';
import { compareBytes } from '../../core/line-protocol/index.ts';
import type { Measurement, RetentionPolicy, Series } from '../engine/index.ts';
import type { MeasurementSource } from './ast.ts';
import { databaseOf, policyOf, type QueryContext } from './context.ts';

/** A measurement and some of its series. */
export interface Found {
  measurement: Measurement;
  series: readonly Series[];
}

/** The measurements that a part of a FROM names, by name. Throws STORE_NOT_FOUND when database or policy are not there. */
export function measurementsOf(context: QueryContext, source: MeasurementSource): Measurement[] {
  return matching(policyOf(context, databaseOf(context, source.database), source.policy), source.match);
}

export function matching(policy: RetentionPolicy, match: string | RE2JS): Measurement[] {
  if (match instanceof RE2JS) return policy.measurements().filter((measurement) => match.test(measurement.name));
  const measurement = policy.measurement(match);
  return measurement === undefined ? [] : [measurement];
}

/** What dashboards ask again and again for their menus. A list of series never changes: one that grows is replaced by another. */
const tagKeys = new WeakMap<readonly Series[], readonly string[]>();
const tagValues = new WeakMap<readonly Series[], Map<string, readonly string[]>>();

/** Every tag key of some series, sorted. */
export function tagKeysIn(some: readonly Series[]): readonly string[] {
  let keys = tagKeys.get(some);
  if (keys === undefined) {
    const found = new Set<string>();
    for (const series of some) for (const key of series.tags.keys()) found.add(key);
    keys = [...found].sort(compareBytes);
    tagKeys.set(some, keys);
  }
  return keys;
}

/** Every value that some series have for a tag, sorted. */
export function tagValuesIn(some: readonly Series[], key: string): readonly string[] {
  const byKey = tagValues.get(some) ?? new Map<string, readonly string[]>();
  tagValues.set(some, byKey);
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

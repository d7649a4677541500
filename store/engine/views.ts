import { bucketStart, type Span, union } from '../../core/base/time/index.ts';
import { compareBytes } from '../../core/inputs/line-protocol/index.ts';
import { MEASUREMENTS, ROLLUP_BUCKET_MS, ROLLUP_LEVELS, type RollupLevel } from '../../core/protocol/index.ts';
import {
  type DatabaseRecord,
  type MeasurementRecord,
  type PolicyRecord,
  type SeriesRecord,
  sortedSeries,
} from './catalogue/index.ts';
import { type Column, type Run, valueAt } from './columns.ts';
import type { Damage } from './damage/index.ts';
import { eraStartNs } from './era.ts';
import { isMinutes, keepMsOf, readingsBehind } from './horizon.ts';
import { newestValue } from './newest.ts';
import type { Points } from './points.ts';
import { ALL_TIME } from './rollup-backlog.ts';
import { watch } from './rollup-watch.ts';
import { completed, withUnwritten } from './rollups/index.ts';
import { findPolicy } from './state.ts';
import type { Database, Field, Measurement, RetentionPolicy, Rollup, ScanRange, ScanRow, Series } from './types.ts';

export interface ViewContext {
  points: Points;
  damage: Pick<Damage, 'warnings' | 'notice'>;
  nowNs(policy: PolicyRecord): bigint;
}

export function databaseView(record: DatabaseRecord, context: ViewContext): Database {
  return {
    name: record.name,
    get policies() {
      return [...record.policies.values()].map((policy) => policyView(policy, context));
    },
    policy(name) {
      const policy = record.policies.get(name);
      return policy === undefined ? undefined : policyView(policy, context);
    },
    get defaultPolicy() {
      const policy = findPolicy(record, undefined);
      return policy === undefined ? undefined : policyView(policy, context);
    },
  };
}

function policyView(record: PolicyRecord, context: ViewContext): RetentionPolicy {
  return {
    name: record.name,
    durationNs: record.durationNs,
    isDefault: record.isDefault,
    measurement(name) {
      const measurement = record.measurements.get(name);
      return measurement === undefined ? undefined : measurementView(measurement, context);
    },
    measurements: () =>
      [...record.measurements.values()]
        .map((measurement) => measurementView(measurement, context))
        .sort((a, b) => compareBytes(a.name, b.name)),
  };
}

const LONGEST_FIRST = ROLLUP_LEVELS.toSorted((a, b) => ROLLUP_BUCKET_MS[b] - ROLLUP_BUCKET_MS[a]);
const NS_PER_MS = 1_000_000n;
const LATEST_NS = 2n ** 63n - 1n;

function measurementView(record: MeasurementRecord, context: ViewContext): Measurement {
  const stored = storedView(record, context);
  if (!isMinutes(record)) return stored;
  const { fields, policy } = record;
  const runs: Measurement['runs'] = (series, range) => {
    const readings = readingsBehind(record);
    if (readings === undefined) return stored.runs(series, range);
    const oldestNs = policy.durationNs === 0n ? range.fromNs : context.nowNs(policy) - policy.durationNs;
    return withUnwritten(
      stored.runs(series, range),
      { fields, raw: storedView(readings, context), key: series.key, unwritten: policy.database.backlog.unwritten },
      oldestNs > range.fromNs ? { ...range, fromNs: oldestNs } : range,
    );
  };
  // Omit the cache of newest values, which does not include the rollups that are computed on demand.
  const { newest: _, ...rest } = stored;
  return { ...rest, stored, runs, page: (series, some, range) => pageOf(runs(series, range), some, range) };
}

function storedView(record: MeasurementRecord, context: ViewContext): Measurement {
  const { points, nowNs } = context;
  const runs = (series: Series, range: Omit<ScanRange, 'rowsMax'>, field?: Field): Generator<Run> => {
    const { durationNs } = record.policy;
    const oldest = durationNs === 0n ? undefined : nowNs(record.policy) - durationNs;
    const query = { fromNs: range.fromNs, toNs: range.toNs, isDescending: range.descending, oldest };
    if (isMinutes(record)) return completed(points.runs(record, series.id, query), record.fields);
    return points.runs(record, series.id, query, field?.id);
  };
  return {
    name: record.name,
    fields: record.fields,
    series: () => sortedSeries(record),
    find: (key) => record.seriesByKey.get(key),
    newest(series, field, fromNs) {
      const range = { fromNs, toNs: LATEST_NS, descending: true };
      const found = newestValue(series as SeriesRecord, field, () => runs(series, range, field));
      const { durationNs } = record.policy;
      return found !== undefined && durationNs !== 0n && found.timeNs < nowNs(record.policy) - durationNs
        ? undefined
        : found;
    },
    rollups: () => LONGEST_FIRST.flatMap((level) => rollupView(record, level, context) ?? []),
    warnings: (range, series) => context.damage.warnings(record, range, series),
    indexedRows: () => points.indexedRows(record),
    runs,
    page: (series, fields, range) => pageOf(runs(series, range), fields, range),
  };
}

/** The measurement's rollups at one level; undefined outside the default policy, whose readings alone are rolled up. */
function rollupView(source: MeasurementRecord, level: RollupLevel, context: ViewContext): Rollup | undefined {
  const home = source.policy.database.policies.get(level)?.measurements.get(source.name);
  if (home?.rollup === undefined || !source.policy.isDefault) return undefined;
  const { rollup: state, policy } = home;
  const { bucketMs } = state;
  const backlog = source.name === MEASUREMENTS.reading ? policy.database.backlog : undefined;
  const unexpired = (spans: readonly Span[]): Span[] => {
    const horizons = [source.policy, policy].map((one) => Number(context.nowNs(one) / NS_PER_MS) - keepMsOf(one));
    // `horizons` holds the expiry cutoffs, which pending rollups can move back to a time whose points are already gone. So also apply
    // `dueMs`, the current time minus the shorter retention period.
    const dueMs =
      (policy.database.backlog.time.nowMs ?? ALL_TIME[0]) - Math.min(keepMsOf(source.policy), keepMsOf(policy));
    const oldestMs = bucketStart(Math.max(dueMs, ...horizons), bucketMs) + 2 * bucketMs;
    return spans.flatMap(([from, to]): Span[] => (to > oldestMs ? [[Math.max(from, oldestMs), to]] : []));
  };
  const knownDamage = context.damage.notice();
  return {
    level,
    bucketMs,
    measurement: measurementView(home, context),
    verified: () => unexpired(union(state.verified, backlog?.matched(level) ?? [], Number.POSITIVE_INFINITY)),
    isOutdated: () => context.damage.notice() !== knownDamage,
    pending: () => unexpired(backlog?.unchecked(level, state.pending) ?? state.pending),
    beginCheck(span) {
      state.beginCheck(span);
      for (const table of source.tables.values()) watch(table, source);
    },
    endCheck: (right) => state.endCheck(right),
    abandonCheck: () => state.abandonCheck(),
  };
}

export function pageOf(runs: Iterable<Run>, fields: readonly Field[], { rowsMax, descending }: ScanRange): ScanRow[] {
  const rows: ScanRow[] = [];
  for (const run of runs) {
    const columns = fields.map((field) => run.column(field.id));
    const startNs = eraStartNs(run.era);
    const step = descending ? -1 : 1;
    const end = descending ? run.from - 1 : run.to;
    for (let at = descending ? run.to - 1 : run.from; at !== end; at += step) {
      if (fields.length > 0 && !hasAny(columns, at)) continue;
      const row: ScanRow = [startNs + BigInt(run.timesNs[at] as number)];
      for (let index = 0; index < fields.length; index++) {
        row.push(valueAt(columns[index], at, (fields[index] as Field).type));
      }
      rows.push(row);
      if (rows.length === rowsMax) return rows;
    }
  }
  return rows;
}

function hasAny(columns: readonly (Column | undefined)[], row: number): boolean {
  for (const column of columns) {
    const value = column?.values[row];
    if (value !== undefined && !Number.isNaN(value)) return true;
  }
  return false;
}

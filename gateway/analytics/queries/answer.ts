import type { QueryAnswer, QueryRow } from '../../../core/operations/gateway.ts';
import type { Aggregate, Condition, Group, Query } from '../../../core/protocol/fleet-query/query.ts';
import { isSameText, type MetricValue } from '../../../core/protocol/index.ts';
import {
  Devices,
  DISTINCT_ERROR,
  FLUSH_INTERVAL_MS,
  Numbers,
  type Part,
  RELATIVE_ERROR,
  type Statistics,
} from '../statistics/index.ts';

const ROWS_MAX = 1_000;
/** A gateway that has not written for this long is reported as offline. */
const OFFLINE_MS = 4 * FLUSH_INTERVAL_MS;

export interface Fleet {
  statistics: Pick<Statistics, 'numbers' | 'devices' | 'changes' | 'totals' | 'sources'>;
  devices: {
    newest(metric: string): Iterable<{ site: string; device: string; value: MetricValue; seenMs: number | undefined }>;
  };
}

type Found = Pick<QueryAnswer, 'rows' | 'relativeError'> & Pick<Partial<QueryAnswer>, 'fromMs'>;

/** Answers from the local replica of the statistics, so it works during a partition. */
export function answerQuery(query: Query, fleet: Fleet, nowMs: number): QueryAnswer {
  const { rows, ...rest } = find(query, fleet, nowMs);
  const inOrder = query.top === undefined ? rows.sort(byLabels) : rows.sort(bySize).slice(0, query.top);
  const sources = fleet.statistics
    .sources()
    .map((source) => ({ ...source, isAway: nowMs - source.writtenMs > OFFLINE_MS }));
  return {
    ...rest,
    atMs: nowMs,
    rows: inOrder.slice(0, ROWS_MAX),
    omitted: Math.max(0, inOrder.length - ROWS_MAX),
    sources,
  };
}

function find({ source, by, where, lastMs = 0 }: Query, { statistics, devices }: Fleet, nowMs: number): Found {
  const fromMs = nowMs - lastMs;
  const isAsked = (labels: Labels): boolean => where.every((condition) => fits(condition, labels));
  switch (source.kind) {
    case 'numbers': {
      const { aggregate, metric } = source;
      // Different metrics cannot be aggregated together, so group by metric.
      const groups = metric === undefined && !by.includes('metric') ? [...by, 'metric' as const] : by;
      const folded = fold(statistics.numbers(metric, fromMs).filter(isAsked), groups, () => new Numbers());
      const relativeError = aggregate.kind === 'quantile' ? RELATIVE_ERROR : 0;
      return { ...rowsOf(folded, (numbers) => aggregated(numbers, aggregate)), relativeError };
    }
    case 'distinct':
    case 'readings': {
      const isDistinct = source.kind === 'distinct';
      const folded = fold(statistics.devices(fromMs).filter(isAsked), by, () => new Devices());
      const rows = rowsOf(folded, (summary) => (isDistinct ? summary.distinct() : summary.count));
      return { ...rows, relativeError: isDistinct ? DISTINCT_ERROR : 0 };
    }
    case 'last': {
      const found = [...devices.newest(source.metric)].map((newest) => ({ ...newest, device: nameOf(newest) }));
      const rows = found.filter(isAsked).map(({ device, value, seenMs }) => ({ device, value, seenMs }));
      return { rows, relativeError: 0 };
    }
    case 'changes': {
      const found = statistics
        .changes(source.metric, lastMs / 60_000, nowMs)
        .map((change) => ({ ...change, device: nameOf(change) }));
      const rows = found.filter(isAsked).map(({ device, from, to }) => ({ device, value: to - from, from, to }));
      return { rows, relativeError: 0, fromMs };
    }
    case 'total':
      return { rows: totalsOf(statistics.totals(source.name).filter(isAsked), by), relativeError: 0 };
  }
}

type Labels = Partial<Record<Group, string>>;

interface Folded<T> {
  labels: Labels;
  summary: T;
  fromMs: number;
}

function fold<T extends { merge(other: T): void }>(
  parts: readonly Part<T>[],
  by: readonly Group[],
  create: () => T,
): Folded<T>[] {
  const groups = new Map<string, Folded<T>>();
  for (const part of parts) {
    const labels: Labels = Object.fromEntries(by.map((group) => [group, (part as Labels)[group]]));
    const name = JSON.stringify(labels).normalize();
    const group = groups.getOrInsertComputed(name, () => ({ labels, summary: create(), fromMs: part.startMs }));
    group.summary.merge(part.summary);
    group.fromMs = Math.min(group.fromMs, part.startMs);
  }
  return [...groups.values()];
}

function rowsOf<T extends { count: number }>(
  folded: readonly Folded<T>[],
  value: (summary: T) => number,
): Omit<Found, 'relativeError'> {
  const rows = folded.map(({ labels, summary }) => ({ ...labels, value: value(summary), count: summary.count }));
  if (rows.length === 0) return { rows };
  return { rows, fromMs: Math.min(...folded.map((group) => group.fromMs)) };
}

function aggregated(numbers: Numbers, aggregate: Aggregate): number {
  return aggregate.kind === 'quantile' ? (numbers.quantile(aggregate.part) as number) : numbers[aggregate.kind];
}

function totalsOf(totals: readonly { site: string; value: number }[], by: readonly Group[]): QueryRow[] {
  if (by.includes('site')) return totals.map(({ site, value }) => ({ site, value }));
  return [{ value: totals.reduce((sum, { value }) => sum + value, 0) }];
}

/** The site prefix of a gateway or device name is optional. */
function fits({ group, value, isEqual }: Condition, labels: Labels): boolean {
  const label = labels[group];
  return (isSameText(value, label) || label?.endsWith(`/${value}`) === true) === isEqual;
}

const nameOf = ({ site, device }: { site: string; device: string }): string => `${site}/${device}`;

function byLabels(one: QueryRow, other: QueryRow): number {
  return compare(labelsOf(one), labelsOf(other));
}

function bySize(one: QueryRow, other: QueryRow): number {
  return sizeOf(other) - sizeOf(one) || byLabels(one, other);
}

const labelsOf = ({ site, gateway, metric, device }: QueryRow): string => [site, gateway, metric, device].join('\n');

/** Non-numeric values sort last. */
const sizeOf = ({ value, from }: QueryRow): number =>
  typeof value !== 'number' ? Number.NEGATIVE_INFINITY : from === undefined ? value : Math.abs(value);

const compare = (one: string, other: string): number => (one < other ? -1 : Number(one > other));

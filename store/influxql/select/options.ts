import type { Measurement, Series } from '../../engine/index.ts';
import type { Expr, Fill, MeasurementSource, Page, RefExpr, SelectStatement } from '../ast.ts';
import type { QueryContext } from '../context.ts';
import { isTransform } from '../functions/index.ts';
import { splitTime, TIME_MAX_NS, TIME_MIN_NS } from '../plan/index.ts';
import type { Reader } from '../reader.ts';
import type { FoldRange } from '../vector/index.ts';
import type { Table } from './table.ts';
import { sortedKeys } from './tags.ts';

/** A SELECT's execution parameters. A function that needs earlier data widens the range in a copy. */
export interface Options {
  /** The tag keys of the result series, sorted. */
  dimensions: readonly string[];
  /** The tag keys that points carry at this level; a subquery's include the outer query's. */
  groupBy: readonly string[];
  interval: { lengthNs: bigint; offsetNs: bigint } | undefined;
  timeZone: string | undefined;
  fill: Fill;
  condition: Expr | undefined;
  /** Both ends are inclusive. */
  fromNs: bigint;
  toNs: bigint;
  isDescending: boolean;
  rows: Page;
  series: Page;
  /** Auxiliary fields and tags, read along with each point's value. */
  beside: readonly RefExpr[];
}

export type Batch = Map<MeasurementSource, { measurement: Measurement; series?: Series[] | undefined }>;

export interface Run {
  context: QueryContext;
  reader: Reader;
  /**
   * Returns a subquery's rows. If the subquery groups by more tags than the outer query, several of its groups feed one result series.
   * `isOrdered` requires their rows to be merged by time; otherwise they may come one group after another.
   */
  subquery(statement: SelectStatement, options: Options, run: Run, isOrdered: boolean): Table;
  /** Hard limits on the time range read, even for a subquery's look-back. */
  fromNs: bigint;
  toNs: bigint;
  /** The current batch, if the statement is computed in batches. A source without an entry has no series in it. */
  only?: Batch;
  /** The batch's series of the measurement that is being read. */
  series?: Series[] | undefined;
}

/** The statement's time range, extended by the windows that its functions look back over. */
export function readingRange(statement: SelectStatement, options: Options): Pick<Run, 'fromNs' | 'toNs'> {
  const { fromNs, toNs, interval, isDescending } = options;
  const extraNs =
    BigInt(Math.max(0, ...statement.fields.map(({ expr }) => windowsBefore(expr)))) * (interval?.lengthNs ?? 0n);
  return isDescending ? { fromNs, toNs: toNs + extraNs } : { fromNs: fromNs - extraNs, toNs };
}

export function rangeWithin({ fromNs, toNs }: FoldRange, run: FoldRange): FoldRange {
  return { fromNs: fromNs > run.fromNs ? fromNs : run.fromNs, toNs: toNs < run.toNs ? toNs : run.toNs };
}

function windowsBefore(expr: Expr): number {
  if (expr.type === 'binary') return Math.max(windowsBefore(expr.left), windowsBefore(expr.right));
  if (expr.type !== 'call' || !isTransform(expr.name)) return 0;
  const size = expr.args[1];
  return expr.name === 'moving_average' && size?.type === 'integer' ? Number(size.value) : 1;
}

export function optionsOf(statement: SelectStatement, { nowNs }: QueryContext): Options {
  const time = splitTime(statement.where, nowNs, statement.timeZone);
  const interval = statement.groupBy.find((dimension) => dimension.type === 'time');
  const tags = statement.groupBy.flatMap((dimension) => (dimension.type === 'tag' ? [dimension.name] : []));
  return {
    dimensions: sortedKeys(tags),
    groupBy: sortedKeys(tags),
    interval: interval && {
      lengthNs: interval.intervalNs,
      offsetNs: interval.offsetNs === 'now' ? nowNs % interval.intervalNs : interval.offsetNs,
    },
    timeZone: statement.timeZone,
    fill: statement.fill === 'null' && statement.target !== undefined ? 'none' : statement.fill,
    condition: time.rest,
    fromNs: time.fromNs ?? TIME_MIN_NS,
    // With GROUP BY time and no upper bound, the range ends now.
    toNs: time.toNs ?? (interval === undefined ? TIME_MAX_NS : nowNs),
    isDescending: statement.isDescending,
    rows: statement.rows,
    series: statement.series,
    beside: [],
  };
}

/** Caches each subquery's own options and the end of its WHERE time range, so that they are not recomputed for every batch. */
const planned = new WeakMap<SelectStatement, [Options, bigint]>();

/** A subquery inherits the outer query's time range, order and grouping. */
export function optionsWithin(statement: SelectStatement, outer: Options, context: QueryContext): Options {
  const [inner, endNs] = planned.getOrInsertComputed(statement, (): [Options, bigint] => [
    optionsOf(statement, context),
    splitTime(statement.where, context.nowNs, statement.timeZone).toNs ?? TIME_MAX_NS,
  ]);
  const fromNs = inner.fromNs > outer.fromNs ? inner.fromNs : outer.fromNs;
  const toNs = endNs < outer.toNs ? endNs : outer.toNs;
  const hasCalls = statement.fields.some(({ expr }) => hasCall(expr));
  return {
    ...inner,
    dimensions: outer.dimensions,
    groupBy: sortedKeys(inner.groupBy, outer.groupBy),
    interval: inner.interval ?? outer.interval,
    // A subquery's fill(null) becomes fill(none), since the outer query would skip the nulls anyway.
    fill: hasCalls && inner.fill === 'null' ? 'none' : inner.fill,
    fromNs,
    toNs: inner.interval !== undefined && toNs === TIME_MAX_NS ? context.nowNs : toNs,
    isDescending: outer.isDescending,
    series: {
      limit: inner.series.limit + outer.series.limit,
      offset: inner.series.offset + outer.series.offset,
    },
  };
}

export function hasCall(expr: Expr): boolean {
  return expr.type === 'call' || (expr.type === 'binary' && (hasCall(expr.left) || hasCall(expr.right)));
}

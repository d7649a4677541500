import { compareBytes } from '../../../core/inputs/line-protocol/index.ts';
import type { Measurement, Series } from '../../engine/index.ts';
import type { Expr, MeasurementSource, SelectStatement } from '../ast.ts';
import { computedOf } from '../computed.ts';
import { isTransform } from '../functions/index.ts';
import { TIME_MIN_NS } from '../plan/index.ts';
import { asRemote } from '../remote.ts';
import { BYTES } from '../sizes.ts';
import { type Column, type Dense, planDense } from './dense.ts';
import { FieldReader } from './field-reader.ts';
import { pageFilter } from './limit.ts';
import { groupsOf, measurementsIn } from './measurement.ts';
import { type Batch, type Options, optionsWithin, type Run } from './options.ts';
import { pointBytes } from './points.ts';
import { RowBuilder } from './rows.ts';
import { scanPoints } from './scan-points.ts';
import type { Row, Table } from './table.ts';
import { subsetOf } from './tags.ts';

/** Memory target for one batch of groups. */
const BATCH_BYTES = 4 * 1024 * 1024;
/**
 * Divides the number of groups per batch when all data is on this store. A smaller batch is discarded before V8's young generation fills,
 * so it is cheap to collect.
 */
const LOCAL_DIVISOR = 32;
/** The most columns for which the fast path (dense.ts) is used, since it builds a group's rows without yielding to the event loop. */
const DENSE_COLUMNS_MAX = 64;
/** Memory target for the groups of a view that are computed ahead of their place in the output; see `denseBatches`. */
const AHEAD_BYTES = 2 * 1024 * 1024;
const ROWS_BYTES = 1024 * 1024;
/** Batch size for remote groups of unknown size, since each batch costs a request. */
const REMOTE_GROUPS = 16;

/** A measurement that a statement reads, directly or through subqueries. */
interface Leaf {
  source: MeasurementSource;
  measurement: Measurement;
  options: Options;
  run: Run;
  /** The most groups per batch: the lowest limit among the statements that read this measurement, directly or through subqueries. */
  groupsMax: number;
  /** Whether one of those statements has a limit or an offset. */
  isPaged: boolean;
  /** Whether its points are merged by time, rather than aggregated series by series. */
  isMerged: boolean;
}

/**
 * A SELECT's rows, in batches. Raw rows are streamed, and anything else is computed a few groups at a time. That includes
 * subqueries: they inherit the GROUP BY tags, so a group depends only on its own series at every level. The caller reserves memory
 * for the rows that it keeps.
 */
export function tableOf(statement: SelectStatement, options: Options, run: Run, isOrdered: boolean): Table {
  const builder = new RowBuilder(statement);
  const { sources } = statement;
  const sign = options.isDescending ? -1 : 1;
  const compute = (only: Batch, own: Options) => run.reader.step(() => builder.compute(sources, own, { ...run, only }));
  /**
   * Yields each group's rows through the fast path in dense.ts. A view's groups are output by label, which is not their order on disk, so
   * several are computed ahead in series id order. Chunks that they share are then decoded only once.
   */
  async function* denseBatches(dense: Dense, groups: Batch[], measurement: Measurement, own: Options) {
    const ahead = computedOf(measurement) ? Math.ceil(AHEAD_BYTES / dense.bytes) : 1;
    for (let at = 0; at < groups.length; at += ahead) {
      const some = groups.slice(at, at + ahead);
      const columns = new Map<Batch, Column[] | undefined>();
      run.reader.hold((some.length - 1) * dense.bytes);
      for (const only of some.toSorted((a, b) => (firstOf(a)?.id ?? 0) - (firstOf(b)?.id ?? 0)))
        columns.set(only, await run.reader.step(() => dense.compute({ ...run, only })));
      for (const only of some) {
        const tags = subsetOf((key) => firstOf(only)?.tags.get(key), own.dimensions);
        yield dense.rowsOf(columns.get(only), { name: measurement.name, tags }) ?? (await compute(only, own));
      }
      run.reader.hold((1 - some.length) * dense.bytes);
    }
  }
  async function* batches(): AsyncGenerator<Row[]> {
    const byName = Map.groupBy(leavesOf(statement, options, run, builder), ({ measurement }) => measurement.name);
    for (const [, leaves] of [...byName].sort(([a], [b]) => sign * compareBytes(a, b))) {
      const [first] = leaves as [Leaf];
      const isFiner = options.groupBy.length > options.dimensions.length;
      const isRaw = builder.calls.length === 0 && leaves.length === 1 && sources.includes(first.source);
      if (isRaw && !(isFiner && first.isPaged)) {
        yield* rawBatches(first, builder);
        continue;
      }
      const isSplit = isFiner && !isOrdered && leaves.some(isLarge) && leaves.every(isSeparable);
      const own = isSplit ? { ...options, dimensions: options.groupBy } : options;
      const isLocal = !leaves.some(({ measurement }) => asRemote(measurement));
      const isPlain = isLocal && run.reader.columns <= DENSE_COLUMNS_MAX && !leaves.some(({ isPaged }) => isPaged);
      const dense = isPlain ? planDense(statement, builder, own, run) : undefined;
      const size = Math.ceil(
        Math.min(...leaves.map(({ groupsMax }) => groupsMax)) /
          (isLocal && !computedOf(first.measurement) ? LOCAL_DIVISOR : 1),
      );
      const groups = await split(leaves, own.dimensions, dense ? 1 : size, sign);
      if (dense) yield* denseBatches(dense, groups, first.measurement, own);
      else for (const only of groups) yield await compute(only, own);
    }
  }
  return { columns: builder.columns, batches: batches() };
}

function leavesOf(
  statement: SelectStatement,
  options: Options,
  run: Run,
  { calls } = new RowBuilder(statement),
): Leaf[] {
  if (options.condition?.type === 'boolean' && !options.condition.value) return [];
  const isPaged = [options.rows, options.series].some(({ limit, offset }) => limit + offset > 0);
  const own = {
    options,
    isPaged,
    isMerged: calls.length === 0 || calls.some(keepsPoints),
    groupsMax: Number.POSITIVE_INFINITY,
  };
  const leaves = statement.sources.flatMap((source): Leaf[] =>
    source.type === 'subquery'
      ? leavesOf(source.statement, optionsWithin(source.statement, options, run.context), run)
      : measurementsIn(source, run).map(([measurement, run]) => ({ source, measurement, run, ...own })),
  );
  for (const leaf of leaves) {
    leaf.isPaged ||= isPaged;
    // An outer statement without function calls has no more rows than its subquery, so it need not reduce the batch size.
    if (calls.length === 0 && leaf.options !== options) continue;
    leaf.groupsMax = Math.min(leaf.groupsMax, groupsPerBatch(leaf.measurement, calls, options));
  }
  return leaves;
}

const firstOf = (batch: Batch): Series | undefined => batch.values().next().value?.series?.[0];
const seriesOf = ({ run, measurement }: Leaf): readonly Series[] => run.series ?? measurement.series();
const isLarge = (leaf: Leaf): boolean => seriesOf(leaf).length > leaf.groupsMax;

/**
 * Whether a subquery's groups can be computed in separate batches without changing the result. They cannot if it has a limit or offset, or
 * merges several series of a group by time: as in influxd, limits and the order of equal timestamps depend on all groups together.
 */
function isSeparable(leaf: Leaf): boolean {
  if (leaf.isPaged || !leaf.isMerged) return !leaf.isPaged;
  const ids = seriesOf(leaf).map((series) => groupId(series, leaf.options.groupBy));
  return new Set(ids).size === ids.length;
}

const groupId = ({ tags }: Series, keys: readonly string[]): string => subsetOf((key) => tags.get(key), keys).id;

/**
 * Groups the series of the measurements being read (`leaves`) by the tags `keys`, and splits them into batches without dividing a group.
 */
async function split(leaves: readonly Leaf[], keys: readonly string[], size: number, sign: number): Promise<Batch[]> {
  if (keys.length === 0 || (size > 1 && leaves.every((leaf) => seriesOf(leaf).length <= size))) {
    return [new Map(leaves.map(({ source, measurement, run }) => [source, { measurement, series: run.series }]))];
  }
  const groups = new Map<string, [Leaf, Series][]>();
  for (const leaf of leaves) {
    const { measurement, options, run } = leaf;
    const found = await groupsOf(measurement, { ...options, isDescending: false }, new FieldReader(measurement), run);
    for (const { series } of found.flatMap((group) => group.series)) {
      run.reader.hold(BYTES.value);
      groups.getOrInsertComputed(groupId(series, keys), () => []).push([leaf, series]);
    }
    await run.reader.passed(0);
  }
  const batches: Batch[] = [];
  for (const [at, [, members]] of [...groups].sort(([a], [b]) => sign * compareBytes(a, b)).entries()) {
    if (at % size === 0) batches.push(new Map());
    for (const [{ source, measurement }, series] of members) {
      (batches.at(-1) as Batch).getOrInsertComputed(source, () => ({ measurement, series: [] })).series?.push(series);
    }
  }
  return batches;
}

async function* rawBatches({ measurement, options, run }: Leaf, builder: RowBuilder): AsyncGenerator<Row[]> {
  // How much larger a result row is than the point read, since one field can appear in many columns.
  const growth = Math.max(1, builder.columns.length / builder.beside.length);
  const isInPage = pageFilter(options.rows);
  for await (const points of scanPoints(measurement, undefined, { ...options, beside: builder.beside }, run)) {
    const wanted = points.filter(isInPage);
    const size = Math.ceil(ROWS_BYTES / (wanted.reduce((most, one) => Math.max(most, pointBytes(one)), 1) * growth));
    for (let at = 0; at < wanted.length; at += size) {
      yield await run.reader.step(() => builder.rowsOf(wanted.slice(at, at + size), options, run));
    }
  }
}

function groupsPerBatch(measurement: Measurement, calls: readonly Expr[], options: Options): number {
  const { interval, fromNs, toNs } = options;
  if (calls.length === 0 || calls.some(keepsPoints) || (interval !== undefined && fromNs === TIME_MIN_NS)) {
    return asRemote(measurement) === undefined ? 1 : REMOTE_GROUPS;
  }
  const windows = interval === undefined ? 1 : Math.max(0, Number((toNs - fromNs) / interval.lengthNs)) + 1;
  return Math.ceil(BATCH_BYTES / (windows * calls.length * (BYTES.window + 2 * BYTES.point)));
}

/** Whether a function's memory grows with the points that it reads. */
function keepsPoints(expr: Expr): boolean {
  if (expr.type !== 'call') return false;
  const [first] = expr.args as [Expr];
  if (first.type === 'call') return keepsPoints(first);
  return isTransform(expr.name) || ['integral', 'mode', 'distinct'].includes(expr.name);
}

import { compareBytes } from '../../../core/line-protocol/index.ts';
import type { Measurement, Series } from '../../engine/index.ts';
import type { Expr, SelectStatement } from '../ast.ts';
import { isTransform } from '../functions/index.ts';
import { TIME_MIN_NS } from '../plan/index.ts';
import { asRemote } from '../remote.ts';
import { BYTES } from '../sizes.ts';
import { measurementsOf } from '../sources.ts';
import { FieldReader } from './field-reader.ts';
import { pageFilter } from './limit.ts';
import { groupsOf } from './measurement.ts';
import type { Options, Run } from './options.ts';
import { pointBytes } from './points.ts';
import type { RowBuilder } from './rows.ts';
import { scanPoints } from './scan-points.ts';
import type { Row } from './table.ts';

/** Memory target for one batch of groups. */
const BATCH_BYTES = 4 * 1024 * 1024;
const ROWS_BYTES = 1024 * 1024;
/** Batch size for remote groups of unknown size, since each batch costs a request. */
const REMOTE_GROUPS = 16;
const ALL = { limit: 0, offset: 0 };

/**
 * Yields a SELECT's rows in batches. Raw rows are streamed, functions are computed a few groups at a time, and subqueries all at
 * once. The caller reserves memory for the rows that it keeps.
 */
export async function* rowBatches(
  statement: SelectStatement,
  builder: RowBuilder,
  options: Options,
  run: Run,
): AsyncGenerator<Row[]> {
  const { reader } = run;
  const measurements = separateMeasurements(statement, options, run);
  if (measurements === undefined) {
    yield await reader.step(() => builder.compute(statement.sources, options, run));
    return;
  }
  const source = statement.sources.slice(0, 1);
  for (const measurement of measurements) {
    if (builder.calls.length === 0) {
      // How much larger a result row is than the point read, since one field can appear in many columns.
      const growth = Math.max(1, builder.columns.length / builder.beside.length);
      const isInPage = pageFilter(options.rows);
      for await (const points of scanPoints(measurement, undefined, { ...options, beside: builder.beside }, run)) {
        const wanted = points.filter(isInPage);
        const size = Math.ceil(
          ROWS_BYTES / (wanted.reduce((most, one) => Math.max(most, pointBytes(one)), 1) * growth),
        );
        for (let at = 0; at < wanted.length; at += size) {
          yield await reader.step(() => builder.rowsOf(wanted.slice(at, at + size), options, run));
        }
      }
      continue;
    }
    const size = groupsPerBatch(measurement, builder.calls, options);
    if (options.dimensions.length === 0 || measurement.series().length <= size) {
      yield await reader.step(() => builder.compute(source, options, { ...run, only: { measurement } }));
      continue;
    }
    const ascending = { ...options, isDescending: false };
    const groups = await groupsOf(measurement, ascending, new FieldReader(measurement), run);
    if (options.isDescending) groups.reverse();
    for (let at = 0; at < groups.length; at += size) {
      const series = groups.slice(at, at + size).flatMap((group) => group.series.map((one): Series => one.series));
      const only = { measurement, series };
      yield await reader.step(() => builder.compute(source, { ...options, series: ALL }, { ...run, only }));
    }
  }
}

/** The measurements in result order. Undefined for a subquery, or if two sources feed one result series. */
function separateMeasurements({ sources }: SelectStatement, options: Options, run: Run): Measurement[] | undefined {
  if (sources.some(({ type }) => type === 'subquery')) return undefined;
  const all = sources.flatMap((source) => (source.type === 'subquery' ? [] : measurementsOf(run.context, source)));
  if (new Set(all.map(({ name }) => name)).size < all.length) return undefined;
  return all.sort((a, b) => (options.isDescending ? -1 : 1) * compareBytes(a.name, b.name));
}

function groupsPerBatch(measurement: Measurement, calls: readonly Expr[], options: Options): number {
  const { interval, fromNs, toNs } = options;
  if (calls.some(keepsPoints) || (interval !== undefined && fromNs === TIME_MIN_NS)) {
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

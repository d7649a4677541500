import { LatticeError } from '../../../core/base/errors/index.ts';
import type { Measurement, ScanRow } from '../../engine/index.ts';
import type { RefExpr, Source } from '../ast.ts';
import { type Accumulator, takesKind } from '../functions/index.ts';
import { kindOfRef } from '../plan/index.ts';
import type { ResultValue } from '../result.ts';
import { endPoints } from './end-point.ts';
import { FieldReader } from './field-reader.ts';
import { Fold, feed, placeOf } from './fold.ts';
import { foldColumns } from './fold-columns.ts';
import { limitPoints } from './limit.ts';
import { groupsOf, measurementsIn, prefetched } from './measurement.ts';
import { type Options, type Run, rangeWithin } from './options.ts';
import { compareSeries, type Point, pointBytes } from './points.ts';
import { scanPoints } from './scan-points.ts';
import { readSubquery } from './subquery.ts';

/** Reads a field's points (without `ref`, every row) from all sources. */
export async function readSources(
  ref: RefExpr | undefined,
  sources: readonly Source[],
  options: Options,
  run: Run,
): Promise<Point[]> {
  const parts: Point[][] = [];
  for (const source of sources) {
    if (source.type === 'subquery') {
      const all: Point[] = [];
      for await (const points of readSubquery(source.statement, ref, options, run, true)) keep(points, all, run);
      parts.push(all);
    } else {
      const measurements = measurementsIn(source, run);
      if (options.isDescending) measurements.reverse();
      for (const [measurement, part] of measurements) parts.push(await readPoints(measurement, ref, options, part));
    }
  }
  const filled = parts.filter((part) => part.length > 0);
  if (filled.length < 2) return filled[0] ?? [];
  const sign = options.isDescending ? -1n : 1n;
  return filled
    .flat()
    .sort((a, b) => compareSeries(a, b, options.isDescending) || Number(sign * (a.timeNs - b.timeNs)));
}

function keep(points: readonly Point[], all: Point[], { reader }: Run): void {
  for (const point of points) {
    reader.hold(pointBytes(point), 1);
    all.push(point);
  }
}

async function readPoints(
  measurement: Measurement,
  ref: RefExpr | undefined,
  options: Options,
  run: Run,
): Promise<Point[]> {
  const isFiner = options.dimensions.length !== options.groupBy.length;
  const all: Point[] = [];
  for await (const points of scanPoints(measurement, ref, options, run)) keep(points, all, run);
  return isFiner ? limitPoints(all, options.rows) : all;
}

export interface FoldRequest {
  name: string;
  ref: RefExpr;
  /** The numeric argument, or 0. */
  size: number;
  create(): Accumulator;
}

/** Computes several aggregates in one pass over each source. */
export async function foldSources(
  requests: readonly FoldRequest[],
  sources: readonly Source[],
  options: Options,
  run: Run,
): Promise<Point[][]> {
  if (requests.length === 0) return [];
  const folds = requests.map(({ create }) => new Fold(create, options, run.reader));
  for (const source of sources) {
    if (source.type === 'measurement') {
      for (const [measurement, part] of measurementsIn(source, run)) {
        await foldMeasurement(measurement, requests, folds, options, part, sources.length === 1);
      }
      continue;
    }
    // The subquery runs once for all aggregates.
    const beside = [...options.beside, ...requests.map(({ ref }) => ref)];
    // Only these results depend on the order in which points of the same time arrive.
    const isOrdered =
      requests.some(({ name }) => name === 'distinct' || name === 'mode') ||
      (options.isDescending && options.beside.length > 0);
    for await (const points of readSubquery(source.statement, undefined, { ...options, beside }, run, isOrdered)) {
      for (const [at, request] of requests.entries()) {
        if (points.length > 0) checkKind(request);
        feed(folds[at] as Fold, points, options, options.beside.length + at);
        run.reader.assertRoom((folds[at] as Fold).held);
      }
    }
  }
  return folds.map((fold) => fold.finish());
}

async function foldMeasurement(
  measurement: Measurement,
  requests: readonly FoldRequest[],
  folds: readonly Fold[],
  options: Options,
  run: Run,
  isOnly: boolean,
): Promise<void> {
  const fields = new FieldReader(measurement);
  const wanted: { request: FoldRequest; read: (row: ScanRow) => ResultValue; fold: Fold }[] = [];
  for (const [at, request] of requests.entries()) {
    const fold = folds[at] as Fold;
    if (options.interval === undefined && (request.name === 'first' || request.name === 'last')) {
      feed(fold, await readEnd(measurement, request, options, run), options);
      continue;
    }
    const read = fields.reader(request.ref);
    if (read !== undefined) wanted.push({ request, read, fold });
  }
  if (wanted.length === 0) return;
  const groups = await groupsOf(measurement, options, fields, run);
  if (groups.length > 0) for (const { request } of wanted) checkKind(request);
  const columns = wanted.map(({ request, fold }) => ({ ...request, fold }));
  if (isOnly && (await foldColumns(measurement, columns, groups, options, run))) return;
  for (const ref of options.beside) fields.columnOf(ref);
  // Always scans in ascending order, since the order within a window does not matter to these aggregates.
  const range = { ...rangeWithin(options, run), descending: false, rowsMax: Number.POSITIVE_INFINITY };
  const members = groups.flatMap(({ dimensions, series }) => series.map((member) => ({ dimensions, member })));
  for await (const one of prefetched(measurement, members, ({ member }) => [member], fields.fields, range)) {
    const { series, condition, tags } = one.member;
    const besideOf = fields.besideReader(options.beside, series);
    const origin = { besideOf: (row: unknown) => besideOf(row as ScanRow) };
    const place = placeOf(measurement.name, one.dimensions, tags);
    const sinks = wanted.map(({ fold, read }) => ({ fold, read, add: fold.sink(place, origin) }));
    await run.reader.scan(measurement, series, {
      fields: fields.fields,
      ...rangeWithin(options, run),
      isDescending: false,
      onRow(row) {
        if (condition !== true && !condition(row)) return true;
        // Accumulators retain the row, so pass it only if other fields or tags are selected with the aggregate.
        const kept = options.beside.length > 0 ? row : undefined;
        for (const { fold, read, add } of sinks) {
          const value = read(row);
          if (value === null) continue;
          add(value, row[0], kept);
          run.reader.assertRoom(fold.held);
        }
        return true;
      },
    });
    measurement.release?.(series);
  }
}

/**
 * Each group's first or last point, reading only that end of each series. On a timestamp tie, influxd compares two series and
 * takes the greater value.
 */
async function readEnd(
  measurement: Measurement,
  { name, ref }: FoldRequest,
  options: Options,
  run: Run,
): Promise<Point[]> {
  const groups = await groupsOf(measurement, options, new FieldReader(measurement), run);
  const found = await endPoints(measurement, { name, ref }, groups, options, run);
  if (found !== undefined) return found;
  const rows = { limit: 1, offset: 0 };
  const points = await readPoints(measurement, ref, { ...options, isDescending: name === 'last', rows }, run);
  const isFiner = options.dimensions.length !== options.groupBy.length;
  return isFiner ? points : limitPoints(points, { limit: 2, offset: 0 });
}

/** Throws QUERY_SYNTAX if the function does not accept the field's type. */
export function checkKind({ name, ref }: Pick<FoldRequest, 'name' | 'ref'>): void {
  const kind = kindOfRef(ref);
  if (takesKind(name, kind)) return;
  const label = name.replace(/^non_negative_/, '').replaceAll('_', ' ');
  throw new LatticeError('QUERY_SYNTAX', `unsupported ${label} iterator type: *query.${kind}InterruptIterator`);
}

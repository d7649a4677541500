import { type Field, type Measurement, type Series, toTimeNs, valueAt } from '../../engine/index.ts';
import type { RefExpr } from '../ast.ts';
import { computedOf } from '../computed.ts';
import { kindOfRef } from '../plan/index.ts';
import { asRemote, type EndPoint } from '../remote.ts';
import type { FoldRange } from '../vector/index.ts';
import { FieldReader } from './field-reader.ts';
import type { SeriesGroup } from './measurement.ts';
import type { Options, Run } from './options.ts';
import type { Point } from './points.ts';

/**
 * Fast path for each group's first or last point, as dashboard tiles request. Undefined if a group has several series or needs
 * row-by-row evaluation.
 */
export async function endPoints(
  measurement: Measurement,
  { name, ref }: { name: string; ref: RefExpr },
  groups: readonly SeriesGroup[],
  options: Options,
  run: Run,
): Promise<Point[] | undefined> {
  const field = ref.cast === 'tag' ? undefined : measurement.fields.get(ref.name);
  if (computedOf(measurement))
    return name === 'last' && field && field.type === kindOfRef(ref)
      ? lastOfView(measurement, groups, options, run)
      : undefined;
  const isPlain = groups.every(({ series }) => series.length === 1 && series[0]?.condition === true);
  if (field === undefined || kindOfRef(ref) !== field.type || !isPlain || options.beside.length > 0) return undefined;
  const points: Point[] = [];
  const members = groups.map(({ series }) => series[0] as SeriesGroup['series'][number]);
  const isLast = name === 'last';
  const far = await asRemote(measurement)?.ends(
    members.map(({ series }) => series),
    field,
    options,
    isLast,
  );
  for (const [at, only] of members.entries()) {
    const found = far === undefined ? endOf(measurement, only.series, field, options, isLast) : far[at];
    await run.reader.passed(1);
    if (found !== undefined) points.push({ name: measurement.name, tags: only.tags, ...found, beside: [] });
  }
  return points;
}

/** The last point of each of a view's series; the caller picks each group's. */
async function lastOfView(
  view: Measurement,
  groups: readonly SeriesGroup[],
  options: Options,
  run: Run,
): Promise<Point[] | undefined> {
  const [computed, members] = [computedOf(view), groups.flatMap(({ series }) => series)];
  if (!computed?.last || members.some(({ condition }) => condition !== true)) return undefined;
  const points: Point[] = [];
  for (const { series, tags } of members) {
    const found = await computed.last(series, { fromNs: options.fromNs, toNs: options.toNs });
    await run.reader.passed(1);
    const besideOf = new FieldReader(view).besideReader(options.beside, series);
    if (found) points.push({ name: view.name, tags, ...found, beside: besideOf([found.timeNs, found.value]) });
  }
  return points;
}

export function endOf(
  measurement: Measurement,
  series: Series,
  field: Field,
  { fromNs, toNs }: FoldRange,
  isLast: boolean,
): EndPoint | undefined {
  if (isLast && measurement.newest !== undefined) {
    const newest = measurement.newest(series, field, fromNs);
    if (newest === undefined || newest.timeNs < fromNs) return undefined;
    if (newest.timeNs <= toNs) return newest;
  }
  for (const part of measurement.runs(series, { fromNs, toNs, descending: isLast })) {
    const { era, timesNs, from, to } = part;
    const values = part.column(field.id);
    for (let passed = 0; passed < to - from; passed++) {
      const at = isLast ? to - 1 - passed : from + passed;
      const value = valueAt(values, at, field.type);
      if (value !== null) return { timeNs: toTimeNs(era, timesNs[at] as number), value };
    }
  }
  return undefined;
}

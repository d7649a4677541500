import { getOrCreate } from '../../../core/collections/index.ts';
import { compareBytes } from '../../../core/line-protocol/index.ts';
import type { Field, Measurement, ScanRow, Series } from '../../engine/index.ts';
import type { Page, RefExpr } from '../ast.ts';
import { refsOf } from '../expression.ts';
import type { ResultValue } from '../result.ts';
import { type BoundCondition, bindCondition } from './condition.ts';
import { FieldReader } from './field-reader.ts';
import { limitPoints } from './limit.ts';
import { mergeSorted } from './merge.ts';
import { type Options, type Run, rangeWithin } from './options.ts';
import type { Point } from './points.ts';
import { candidatesOf } from './tag-index.ts';
import { subsetOf, type Tags } from './tags.ts';

/** A series that a statement reads, with what its rows must still fulfil. */
export interface BoundSeries {
  series: Series;
  condition: Exclude<BoundCondition, false>;
  tags: Tags;
}

/** The series that end in one series of the answer. */
export interface SeriesGroup {
  dimensions: Tags;
  series: BoundSeries[];
}

/** Binding a longer condition to every series may take seconds, so it yields to other requests and obeys the timeout. */
const LONG_CONDITION_REFS = 100;

/** The series that the condition leaves, in the groups and the order of the answer, within SLIMIT and SOFFSET. */
export async function groupsOf(
  measurement: Measurement,
  options: Options,
  fields: FieldReader,
  run: Run,
): Promise<SeriesGroup[]> {
  const groups = new Map<string, SeriesGroup>();
  const refs = refsOf(options.condition);
  for (const ref of refs) fields.columnOf(ref);
  for (const series of candidatesOf(measurement, options.condition, fields)) {
    if (refs.length > LONG_CONDITION_REFS) await run.reader.passed(0);
    const condition = bindCondition(options.condition, series, fields);
    if (condition === false) continue;
    const tagOf = (key: string): string | undefined => series.tags.get(key);
    const dimensions = subsetOf(tagOf, options.dimensions);
    const group = getOrCreate(groups, dimensions.id, () => ({ dimensions, series: [] }));
    const keys = options.groupBy.length > 0 ? options.groupBy : options.dimensions;
    group.series.push({ series, condition, tags: subsetOf(tagOf, keys) });
  }
  const page = pageOf([...groups.values()], options.series);
  page.sort((a, b) => compareBytes(a.dimensions.id, b.dimensions.id));
  if (!options.isDescending) return page;
  for (const group of page) group.series.reverse();
  return page.reverse();
}

/** SLIMIT and SOFFSET count the groups by the tags that they have, so that one without a tag may come first. */
function pageOf(groups: SeriesGroup[], { limit, offset }: Page): SeriesGroup[] {
  if (limit === 0 && offset === 0) return groups;
  const keyOf = ({ dimensions }: SeriesGroup): string => {
    const present = Object.entries(dimensions.values).filter(([, value]) => value !== '');
    return [...present.map(([key]) => key), ...present.map(([, value]) => value)].join('|');
  };
  const keyed = groups.map((group) => ({ group, key: keyOf(group) })).sort((a, b) => compareBytes(a.key, b.key));
  return keyed.slice(offset, limit === 0 ? undefined : offset + limit).map(({ group }) => group);
}

/** Has the points of the groups here in one go, where they are in other stores. */
export async function fetchGroups(
  measurement: Measurement,
  groups: readonly SeriesGroup[],
  { fields, rowsMax = Number.POSITIVE_INFINITY }: { fields: readonly Field[]; rowsMax?: number },
  { fromNs, toNs, isDescending }: Pick<Options, 'fromNs' | 'toNs' | 'isDescending'>,
): Promise<void> {
  const series = groups.flatMap((group) => group.series.map((one) => one.series));
  await measurement.fetch?.(series, fields, { fromNs, toNs, descending: isDescending, rowsMax });
}

/** Some rows have no value of the field that is asked for. */
const PAGE_ROWS_MIN = 16;

/** Every point of a field, or, without one, every row that has a value beside. */
export async function readPoints(
  measurement: Measurement,
  ref: RefExpr | undefined,
  options: Options,
  run: Run,
): Promise<Point[]> {
  const fields = new FieldReader(measurement);
  const read = ref === undefined ? undefined : fields.reader(ref);
  if (ref !== undefined && read === undefined) return [];
  const columns = options.beside.flatMap((one) => fields.columnOf(one) ?? []);
  if (read === undefined && columns.length === 0) return [];
  const { limit, offset } = options.rows;
  // One more than is wanted, since what a series has next decides between those with equal stamps.
  const pointsMax = limit === 0 ? Number.POSITIVE_INFINITY : limit + offset + 1;
  const isFiner = options.dimensions.length !== options.groupBy.length;
  const all: Point[] = [];
  const groups = await groupsOf(measurement, options, fields, run);
  const rowsMax = Math.max(pointsMax, PAGE_ROWS_MIN);
  const range = { ...rangeWithin(options, run), isDescending: options.isDescending };
  await fetchGroups(measurement, groups, { fields: fields.fields, rowsMax }, range);
  for (const group of groups) {
    const inputs: Point[][] = [];
    for (const { series, condition, tags } of group.series) {
      const besideOf = fields.besideReader(options.beside, series);
      const points: Point[] = [];
      await run.reader.scan(measurement, series, {
        fields: fields.fields,
        ...rangeWithin(options, run),
        isDescending: options.isDescending,
        ...(condition === true && limit > 0 ? { rowsExpected: Math.max(pointsMax, PAGE_ROWS_MIN) } : {}),
        onRow(row) {
          const value = read === undefined ? null : read(row);
          if (read === undefined ? !hasAny(row, columns) : value === null) return true;
          if (condition !== true && !condition(row)) return true;
          run.reader.hold(1);
          points.push({ name: measurement.name, tags, timeNs: row[0], value, beside: besideOf(row) });
          return points.length < pointsMax;
        },
      });
      inputs.push(points);
    }
    const merged = mergeSorted(inputs, options.isDescending);
    for (const point of isFiner ? limitPoints(merged, options.rows) : merged) all.push(point);
  }
  return all;
}

function hasAny(row: ScanRow, columns: readonly number[]): boolean {
  for (const column of columns) if ((row[column] as ResultValue) !== null) return true;
  return false;
}

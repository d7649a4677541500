import { compareBytes } from '../../../core/inputs/line-protocol/index.ts';
import type { Field, Measurement, ScanRange, Series } from '../../engine/index.ts';
import type { MeasurementSource, Page } from '../ast.ts';
import { refsOf } from '../expression.ts';
import { BYTES } from '../sizes.ts';
import { measurementsOf } from '../sources.ts';
import { type BoundCondition, bindCondition } from './condition.ts';
import type { FieldReader } from './field-reader.ts';
import type { Options, Run } from './options.ts';
import { candidatesOf } from './tag-index.ts';
import { subsetOf, type Tags } from './tags.ts';

/** A selected series and its remaining row condition. */
export interface BoundSeries {
  series: Series;
  condition: Exclude<BoundCondition, false>;
  tags: Tags;
}

/** The series that merge into one result series. */
export interface SeriesGroup {
  dimensions: Tags;
  series: BoundSeries[];
}

/**
 * The measurements that a FROM source selects, each with the query state (`Run`) to read it with. If the query is computed in batches, that
 * state is limited to the current batch's series.
 */
export function measurementsIn(source: MeasurementSource, run: Run): [Measurement, Run][] {
  if (run.only === undefined) return measurementsOf(run.context, source).map((measurement) => [measurement, run]);
  const part = run.only.get(source);
  return part === undefined ? [] : [[part.measurement, { ...run, series: part.series }]];
}

/** With more names than this in a WHERE, the series loop yields and checks the timeout, since it can take seconds. */
const LONG_CONDITION_REFS = 100;

/** The matching series, grouped, in result order, after SLIMIT and SOFFSET. */
export async function groupsOf(
  measurement: Measurement,
  options: Options,
  fields: FieldReader,
  run: Run,
): Promise<SeriesGroup[]> {
  const groups = new Map<string, SeriesGroup>();
  const refs = refsOf(options.condition);
  for (const ref of refs) fields.columnOf(ref);
  let selected = 0;
  for (const series of run.series ?? candidatesOf(measurement, options.condition, fields)) {
    if (refs.length > LONG_CONDITION_REFS) await run.reader.passed(0);
    const condition = bindCondition(options.condition, series, fields);
    if (condition === false) continue;
    const tagOf = (key: string): string | undefined => series.tags.get(key);
    const dimensions = subsetOf(tagOf, options.dimensions);
    const group = groups.getOrInsertComputed(dimensions.id, () => ({ dimensions, series: [] }));
    const isFiner = options.groupBy.length > options.dimensions.length;
    group.series.push({ series, condition, tags: isFiner ? subsetOf(tagOf, options.groupBy) : group.dimensions });
    selected++;
    run.reader.holdSeries(selected * BYTES.series + (isFiner ? selected : groups.size) * BYTES.group);
  }
  // A batch's series have passed SLIMIT and SOFFSET already.
  const page = run.series === undefined ? pageOf([...groups.values()], options.series) : [...groups.values()];
  page.sort((a, b) => compareBytes(a.dimensions.id, b.dimensions.id));
  if (!options.isDescending) return page;
  for (const group of page) group.series.reverse();
  return page.reverse();
}

/** SLIMIT and SOFFSET order groups by their non-empty tags, so a group that lacks a tag may come first. */
function pageOf(groups: SeriesGroup[], { limit, offset }: Page): SeriesGroup[] {
  if (limit === 0 && offset === 0) return groups;
  const keyOf = ({ dimensions }: SeriesGroup): string => {
    const present = Object.entries(dimensions.values).filter(([, value]) => value !== '');
    return [...present.map(([key]) => key), ...present.map(([, value]) => value)].join('|');
  };
  const keyed = groups.map((group) => ({ group, key: keyOf(group) })).sort((a, b) => compareBytes(a.key, b.key));
  return keyed.slice(offset, limit === 0 ? undefined : offset + limit).map(({ group }) => group);
}

const PREFETCH_ITEMS = 64;
const PREFETCH_VALUES = 512 * 1024;

/** Yields groups or series, prefetching the first remote points of several in one request. */
export async function* prefetched<T>(
  measurement: Measurement,
  items: readonly T[],
  membersOf: (item: T) => readonly BoundSeries[],
  fields: readonly Field[],
  range: ScanRange,
): AsyncGenerator<T> {
  for (let at = 0; at < items.length; at += PREFETCH_ITEMS) {
    const some = items.slice(at, at + PREFETCH_ITEMS);
    if (measurement.fetch !== undefined && some.length > 1) {
      const series = some.flatMap(membersOf).map((one) => one.series);
      const rowsMax = Math.min(range.rowsMax, Math.ceil(PREFETCH_VALUES / series.length / (fields.length + 1)));
      await measurement.fetch(series, fields, { ...range, rowsMax });
    }
    yield* some;
  }
}

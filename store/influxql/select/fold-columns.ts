import type { Field, Measurement } from '../../engine/index.ts';
import type { RefExpr } from '../ast.ts';
import { asFar } from '../far.ts';
import { kindOfRef, TIME_MIN_NS } from '../plan/index.ts';
import {
  foldSeries,
  foldsFor,
  isExact,
  type Passed,
  partsOf,
  type VectorCall,
  type VectorWindow,
} from '../vector/index.ts';
import { type Fold, type Place, placeOf } from './fold.ts';
import type { BoundSeries, SeriesGroup } from './measurement.ts';
import { type Options, type Run, rangeWithin } from './options.ts';

/** A function of a field, and where its points go. */
export interface ColumnRequest {
  name: string;
  ref: RefExpr;
  size: number;
  fold: Fold;
}

/**
 * Folds the points of a measurement out of columns, as dashboards mostly ask for. False, and nothing is folded, when a
 * function, a condition or a value needs to be looked at row by row.
 */
export async function foldColumns(
  measurement: Measurement,
  requests: readonly ColumnRequest[],
  groups: readonly SeriesGroup[],
  options: Options,
  run: Run,
): Promise<boolean> {
  const calls = requests.flatMap((request) => callOf(measurement, request) ?? []);
  const { interval } = options;
  const isGridPlain = interval === undefined || (options.timeZone === undefined && isExact(interval));
  const isPlain = groups.every(({ series }) => series.every(({ condition }) => condition === true));
  if (calls.length < requests.length || options.beside.length > 0 || !isGridPlain || !isPlain) return false;
  const lists = groups.flatMap(({ dimensions, series: members }) => {
    const alike = [...Map.groupBy(members, ({ tags }) => tags.id).values()];
    return alike.map((some) => ({
      ...{ dimensions, tags: (some[0] as BoundSeries).tags },
      series: some.map(({ series }) => series),
    }));
  });
  const range = rangeWithin(options, run);
  const request = { calls, grid: interval, parts: partsOf(measurement, calls, range, interval) };
  const hold = (bytes: number): void => run.reader.hold(bytes);
  let windowsBefore = 0;
  const passed: Passed = (rows, level, windowsHere) => {
    run.reader.assertRoom(windowsBefore + windowsHere);
    return run.reader.passed(rows, level);
  };
  const far = asFar(measurement);
  const found = await far?.fold(
    lists.map(({ series }) => series),
    request,
    range,
    (rows) => run.reader.passed(rows),
  );
  if (found === undefined) {
    const whole = { fromNs: options.fromNs, toNs: options.toNs, descending: false, rowsMax: Number.POSITIVE_INFINITY };
    await far?.fetch?.(
      lists.flatMap(({ series }) => series),
      calls.map(({ field }) => field),
      whole,
    );
  }
  const folded: { place: Place; windows: VectorWindow[][] }[] = [];
  for (const [at, { dimensions, tags, series }] of lists.entries()) {
    const windows = found?.[at] ?? (await foldSeries(measurement, series, request, passed, hold));
    if (windows === undefined) return false;
    for (const one of series) measurement.release?.(one);
    windowsBefore += windows[0]?.length ?? 0;
    folded.push({ place: placeOf(measurement.name, dimensions, tags), windows });
  }
  const starts = new Map<number, bigint>();
  for (const { place, windows } of folded) {
    for (const [call, { fold }] of requests.entries()) {
      for (const outcome of windows[call] as VectorWindow[]) {
        const startNs = starts.get(outcome.window) ?? startOf(outcome.window, options);
        starts.set(outcome.window, startNs);
        fold.put(place, startNs, outcome);
      }
    }
  }
  return true;
}

function callOf(measurement: Measurement, { name, ref, size }: ColumnRequest): VectorCall | undefined {
  const field: Field | undefined = ref.cast === 'tag' ? undefined : measurement.fields.get(ref.name);
  if (field === undefined || kindOfRef(ref) !== field.type) return undefined;
  return foldsFor(name, field.type) === undefined ? undefined : { name, field, size };
}

function startOf(window: number, { interval, fromNs }: Options): bigint {
  if (interval === undefined) return fromNs;
  const start = BigInt(window) * interval.lengthNs;
  return (start < TIME_MIN_NS ? TIME_MIN_NS : start) + interval.offsetNs;
}

import { bucketStart, HOUR_MS, type Span } from '../../core/base/time/index.ts';
import type { MoveStep, MoveStepRequest } from '../../core/history/index.ts';
import { formatSeriesKey } from '../../core/inputs/line-protocol/index.ts';
import { MEASUREMENTS } from '../../core/protocol/index.ts';
import type { Catalogue, DatabaseRecord, MeasurementRecord, SeriesRecord } from './catalogue/index.ts';
import { type Run, valueAt } from './columns.ts';
import { isOfDevice } from './erasure.ts';
import type { Change } from './journal/record.ts';
import type { Points } from './points.ts';
import { watch } from './rollup-watch.ts';
import { bucketOf, type PointRange } from './rollups/index.ts';

/*
 * Moves whole hours of a device's history to a device name that has no points in those hours. No timestamps collide there, and each rollup
 * moves with all of its readings, so it need not be checked against them again.
 *
 * Chunks refer to a series by id, so changing the series' key (rekeying) moves all its points without copying them. A move can rekey when
 * that copies less: only the source's other hours and the target's existing points then have to be copied.
 */

/** The shortest span to move in bulk. A shorter one is not worth the flush and the tombstone that a move costs. */
const STRETCH_MS_MIN = 24 * HOUR_MS;
/** The most values that one step of a move copies in memory. A step always covers at least one hour, even if that has more. */
const STEP_VALUES = 2_000_000;
const ALWAYS: Span = [Number.NEGATIVE_INFINITY, Number.POSITIVE_INFINITY];

type Move = Extract<Change, { type: 'moveHours' }>;
type Part = [series: SeriesRecord, span: Span];

const outside = ([fromMs, toMs]: Span): Span[] => [
  [ALWAYS[0], fromMs],
  [toMs, ALWAYS[1]],
];
const partsOf = (series: SeriesRecord[], ...spans: Span[]): Part[] =>
  series.flatMap((one) => spans.map((span): Part => [one, span]));

function rangeOf([fromMs, toMs]: Span): Omit<PointRange, 'keys'> {
  const nsOf = (ms: number) => (Number.isFinite(ms) ? BigInt(ms) * 1_000_000n : BigInt(Math.sign(ms)) * 2n ** 63n);
  return { fromNs: nsOf(fromMs), toNs: nsOf(toMs) - 1n };
}

/** Includes expired points, which a longer retention would show again. */
function runsOf(points: Points, [{ measurement, id }, span]: Part, isDescending = false): Generator<Run> {
  return points.runs(measurement, id, { ...rangeOf(span), isDescending, oldest: undefined });
}

function seriesOf({ policies }: DatabaseRecord, site: string, device: string): SeriesRecord[] {
  return [...policies.values()].flatMap(({ measurements }) =>
    [...(measurements.get(MEASUREMENTS.reading)?.seriesByKey.values() ?? [])].filter(isOfDevice(site, device)),
  );
}

/**
 * Plans the next step of moving a device's history to another device name. The caller must apply the returned Move, if any, before anything
 * else changes the store.
 */
export function planMove(points: Points, database: DatabaseRecord, request: MoveStepRequest): [MoveStep, Move?] {
  const { site, from, to, fromMs, toMs } = request;
  const [sources, targets] = [seriesOf(database, site, from), seriesOf(database, site, to)];
  const [firstMs, lastMs] = hoursOf(points, partsOf(sources, [fromMs, toMs]));
  const move = { type: 'moveHours' as const, database: database.name, site, from, to };
  if (firstMs > lastMs) {
    // Nothing is left to move, but an empty series would keep the old device name in use. Applying a move drops empty series, so in that
    // case return a move that covers no time.
    const hasEmpty = sources.some(({ measurement, id }) => points.isEmpty(measurement, id));
    return hasEmpty ? [{ isMoved: false }, { ...move, span: [0, 0], isRekeyed: false }] : [{ isMoved: false }];
  }
  const [takenMs] = hoursOf(points, partsOf(targets, [firstMs, lastMs]));
  const span: Span = [firstMs, firstMs < fromMs ? firstMs : Math.min(takenMs, lastMs, bucketStart(toMs, HOUR_MS))];
  if (span[1] - firstMs < STRETCH_MS_MIN)
    return [{ span: [Math.max(fromMs, firstMs), Math.min(toMs, span[1] + HOUR_MS)], isMoved: false }];
  const moved = () => sizesOf(points, partsOf(sources, span));
  const others = [...partsOf(targets, ALWAYS), ...partsOf(sources, ...outside(span))];
  // Rekeying gives the source series the target's key, and removes the target series. Avoid it while a file is damaged: a lost chunk may
  // belong to the target series, which must still exist for the loss to be reported and repaired.
  const isRekeyed = isSmaller(sizesOf(points, others), moved()) && !points.lacksFiles;
  while (!isRekeyed && span[1] - firstMs > HOUR_MS && !isSmaller(moved(), [Number.POSITIVE_INFINITY].values()))
    span[1] = bucketStart((firstMs + span[1]) / 2, HOUR_MS);
  return [
    { span, isMoved: true },
    { ...move, span, isRekeyed },
  ];
}

/** The whole hours that enclose all points; without any, the span is inverted. */
function hoursOf(points: Points, parts: Part[]): Span {
  let [toMs, fromMs] = ALWAYS;
  for (const part of parts) {
    const [[first], [last]] = [runsOf(points, part), runsOf(points, part, true)];
    if (first !== undefined) fromMs = Math.min(fromMs, bucketOf(first, first.from, HOUR_MS));
    if (last !== undefined) toMs = Math.max(toMs, bucketOf(last, last.to - 1, HOUR_MS) + HOUR_MS);
  }
  return [fromMs, toMs];
}

/** The running count of timestamps and values. */
function* sizesOf(points: Points, parts: Part[]): Generator<number, undefined> {
  let size = 0;
  for (const part of parts) {
    const fields = [...part[0].measurement.fields.values()];
    for (const run of runsOf(points, part)) {
      size += (run.to - run.from) * (1 + fields.filter(({ id }) => run.column(id) !== undefined).length);
      yield size;
    }
  }
}

/** Compares two running counts: whether `one` ends below `other` and within STEP_VALUES. It reads only as far as needed. */
function isSmaller(one: Iterable<number>, other: Iterator<number, undefined>): boolean {
  let otherSize: number | undefined = 0;
  for (const size of one) {
    while (otherSize !== undefined && otherSize <= size) otherSize = other.next().value;
    if (otherSize === undefined || size > STEP_VALUES) return false;
  }
  return true;
}

interface Removals {
  remove(measurement: MeasurementRecord, range: PointRange): void;
  dropEmpty(measurement: MeasurementRecord, keys: string[]): void;
}

/**
 * Applies one step from `planMove`. The active in-memory batch must be empty, and receives the copied points. The move's tombstones apply
 * only to earlier batches and files, so they delete the originals but not the copies.
 */
export function applyMove(
  { points, catalogue }: { points: Points; catalogue: Catalogue },
  database: DatabaseRecord,
  { site, from, to, span, isRekeyed }: Move,
  { remove, dropEmpty }: Removals,
): void {
  const hasPoints = (part: Part): boolean => runsOf(points, part).next().done !== true;
  const copies: { source: SeriesRecord; key: string; runs: Run[] }[] = [];
  const keyed = ({ measurement }: SeriesRecord, key: string): SeriesRecord =>
    measurement.seriesByKey.get(key) ?? catalogue.addSeries(measurement, key);
  const pairs: [SeriesRecord, SeriesRecord][] = [];
  for (const source of seriesOf(database, site, from)) {
    const { measurement } = source;
    const key = formatSeriesKey({ measurement: measurement.name, tags: new Map(source.tags).set('device', to) });
    const target = keyed(source, key);
    pairs[measurement.policy.isDefault ? 'unshift' : 'push']([source, target]);
    if (!hasPoints([source, span])) continue;
    if (measurement.policy.isDefault) {
      database.watches.history?.begin(0);
      database.watches.history?.note(key, ...span);
    }
    if (isRekeyed) {
      copies.push({ source, key, runs: [...runsOf(points, [target, ALWAYS])] });
      catalogue.removeSeries(target);
      catalogue.renameSeries(source, key);
    }
    for (const part of partsOf([source], ...(isRekeyed ? outside(span) : [span])).filter(hasPoints)) {
      copies.push({ source, key: isRekeyed ? source.key : key, runs: [...runsOf(points, part)] });
      remove(measurement, { keys: [isRekeyed ? key : source.key], ...rangeOf(part[1]) });
    }
    measurement.rollup?.restartCheck();
  }
  for (const { source, key, runs } of copies) for (const run of runs) append(points, keyed(source, key), run);
  // `pairs` lists the raw series first, because an empty series of minute rollups is dropped only once its raw series is gone.
  for (const pair of pairs)
    dropEmpty(
      pair[0].measurement,
      pair.map((one) => keyed(one, one.key).key),
    );
  // The write-ahead log records the move, but not the points that it copied. Replay after a crash needs the original points, so this
  // counter keeps them on disk until the copies are flushed.
  points.active.unloggedRewrites++;
  database.backlog.noteMove();
}

function append(points: Points, series: SeriesRecord, run: Run): void {
  const { measurement } = series;
  const table = points.tableOf(measurement, run.era);
  const shift = table.rows - run.from;
  series.version++;
  // Suspend the tracking of stale rollups while appending, since the rollups move together with these rows.
  table.watch(Number.NEGATIVE_INFINITY, () => {});
  for (let at = run.from; at < run.to; at++) table.append(series.id, run.timesNs[at] as number);
  watch(table, measurement);
  for (const { id, type } of measurement.fields.values()) {
    const column = run.column(id);
    for (let at = run.from; column !== undefined && at < run.to; at++) {
      const value = valueAt(column, at, type);
      if (value !== null) table.column(id, type).set(at + shift, value);
    }
  }
}

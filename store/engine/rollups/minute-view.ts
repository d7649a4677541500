import type { Span } from '../../../core/base/time/index.ts';
import type { Column, Run } from '../columns.ts';
import { toTimeNs } from '../era.ts';
import { mergeRuns } from '../read/index.ts';
import type { Measurement, ScanRange } from '../types.ts';
import { minuteRuns, type OriginOf, splitAt } from './minute-runs.ts';
import { hasFields, isMetric, type MetricSource, MINUTE_NS, rolledUpMetrics } from './summaries.ts';

type Fields = Measurement['fields'];
type Range = Omit<ScanRange, 'rowsMax'>;

const MINUTE = BigInt(MINUTE_NS);
/** One day: the size of the time slices in which stored minute rollups are merged with those computed from raw readings. */
const DAY_NS = 1_440 * MINUTE_NS;
const known = new WeakMap<Fields, { size: number; byPlace: Map<number, MetricSource> }>();

function metricAt(fields: Fields, place: number): MetricSource | undefined {
  if (known.get(fields)?.size !== fields.size) {
    const metrics = rolledUpMetrics({ fields }).filter(({ name }) => hasFields(fields, name));
    const byPlace = new Map(metrics.flatMap((metric) => metric.places.map((id) => [id, metric])));
    known.set(fields, { size: fields.size, byPlace });
  }
  return known.get(fields)?.byPlace.get(place);
}

/**
 * Fills in the minimum, maximum and last value of minute rollups that cover a single reading. Such a rollup stores only its sum and count,
 * since the other three equal the sum.
 */
export function* completed(runs: Iterable<Run>, fields: Fields): Generator<Run> {
  for (const run of runs) {
    const { era, timesNs, from, to } = run;
    const complete = (place: number): Column | undefined => {
      const own = run.column(place);
      const values = own?.values.subarray(from, to);
      const [sum = place, count = place] = metricAt(fields, place)?.places ?? [];
      const isWhole = place === sum || place === count || values?.includes(Number.NaN) === false;
      const [sums, counts] = isWhole ? [] : [run.column(sum)?.values, run.column(count)?.values];
      if (sums === undefined || counts === undefined) {
        const wide = own?.wide && new Map([...own.wide].map(([row, exact]) => [row - from, exact]));
        return values && { values, texts: own?.texts, wide };
      }
      const filled = values?.slice() ?? new Float64Array(to - from).fill(Number.NaN);
      for (let row = from; row < to; row++)
        if (counts[row] === 1 && Number.isNaN(filled[row - from])) filled[row - from] = sums[row] as number;
      return { values: filled };
    };
    const columns = new Map<number, Column | undefined>();
    const column = (place: number) => columns.getOrInsertComputed(place, () => complete(place));
    yield { era, timesNs: timesNs.subarray(from, to), from: 0, to: to - from, column };
  }
}

/** A device's stored minute rollups. Within the `unwritten` spans, the missing ones are computed from its readings. */
export function* withUnwritten(
  stored: Iterable<Run>,
  { fields, raw, key, unwritten }: { fields: Fields; raw: Measurement; key: string; unwritten: readonly Span[] },
  { fromNs, toNs, descending }: Range,
): Generator<Run> {
  const series = raw.find(key);
  const spans = unwritten.map(([from, to]) => [BigInt(from) * 1_000_000n, BigInt(to) * 1_000_000n] as const);
  if (descending) spans.reverse();
  const originOf: OriginOf = (place) => {
    const metric = metricAt(fields, place);
    const field = metric && raw.fields.get(metric.name);
    return field && isMetric(field) ? [field.id, metric.places.indexOf(place)] : undefined;
  };
  /** Computes rollups from the raw readings, for the minutes in the `unwritten` spans that start in [firstNs, lastNs]. */
  function* computed(firstNs: bigint, lastNs: bigint): Generator<Run> {
    for (const [startNs, endNs] of spans) {
      const [from, to] = [firstNs > startNs ? ceiled(firstNs) : startNs, lastNs < endNs ? ceiled(lastNs + 1n) : endNs];
      if (series !== undefined && from < to)
        yield* minuteRuns(raw.runs(series, { fromNs: from, toNs: to - 1n, descending }), descending, originOf);
    }
  }
  for (let rest of stored) {
    while (rest.from < rest.to) {
      const { era, timesNs } = rest;
      const at = (row: number): number => timesNs[row] as number;
      const cutNs = descending ? at(rest.to - 1) - DAY_NS : at(rest.from) + DAY_NS;
      const [day, far] = splitAt(rest, cutNs, descending);
      let [first, last] = [day.from, day.to - 1];
      const [beforeNs, afterNs] = [toTimeNs(era, at(first) - 1), toTimeNs(era, at(last) + 1)];
      yield* descending ? computed(afterNs, toNs) : computed(fromNs, beforeNs);
      // Skip the consecutive stored minutes at both ends of the day, since only gaps have to be computed from the readings.
      while (first < last && at(first + 1) - at(first) === MINUTE_NS) first++;
      while (first < last && at(last) - at(last - 1) === MINUTE_NS) last--;
      const gaps = [...computed(toTimeNs(era, at(first) + 1), toTimeNs(era, at(last) - 1))];
      yield gaps.length === 0 ? day : mergeRuns([...gaps, day]);
      [rest, fromNs, toNs] = descending ? [far, fromNs, beforeNs] : [far, afterNs, toNs];
    }
  }
  yield* computed(fromNs, toNs);
}

const ceiled = (atNs: bigint): bigint => atNs + ((MINUTE - (atNs % MINUTE)) % MINUTE);

import type { Span } from '../../../core/base/time/index.ts';
import { ROLLUP_PARTS, type RollupPart, rollupField } from '../../../core/protocol/index.ts';
import type { Run } from '../columns.ts';
import { ERA_S } from '../era.ts';
import type { Field, Measurement, Series } from '../types.ts';

const NS_PER_MS = 1_000_000;
export const MINUTE_NS = 60_000 * NS_PER_MS;
const COUNT_SUFFIX = rollupField('', 'count');
/** Sums depend on the order of addition. The tolerance is this times the largest value times the count squared. */
const ROUNDING = 1e-15;

/** One metric in one bucket. */
export interface Summary extends Record<RollupPart, number> {
  /** The time of `last`, in ns since the start of its era (see era.ts); -1 if it is not tracked or there is no value yet. */
  lastAt: number;
  /** The number of minutes with a value. */
  minutes: number;
}
/** Keyed by bucket start (ms), then by metric. Empty entries are absent. */
export type Buckets = Map<number, Map<string, Summary>>;

/** A metric's field ids: one for each of ROLLUP_PARTS, or a single one for raw readings. */
export interface MetricSource {
  name: string;
  places: readonly number[];
}

export const isMetric = ({ name, type }: Field): boolean => (type === 'float' || type === 'integer') && name !== 'seq';

/** Clamps to a finite number. Line protocol has no infinity, and a rollup that cannot be written would block retention. */
export const finite = (value: number): number => Math.max(-Number.MAX_VALUE, Math.min(Number.MAX_VALUE, value || 0));

/** Whether a metric has all its rollup fields, with the types that the store writes. */
export function hasFields(fields: Measurement['fields'] | undefined, metric: string): boolean {
  return ROLLUP_PARTS.every(
    (part) => fields?.get(rollupField(metric, part))?.type === (part === 'count' ? 'integer' : 'float'),
  );
}

export function rolledUpMetrics({ fields }: Pick<Measurement, 'fields'>): MetricSource[] {
  return [...fields.keys()].flatMap((field) => {
    if (!field.endsWith(COUNT_SUFFIX)) return [];
    const name = field.slice(0, -COUNT_SUFFIX.length);
    const places = ROLLUP_PARTS.flatMap((part) => fields.get(rollupField(name, part))?.id ?? []);
    return places.length === ROLLUP_PARTS.length ? [{ name, places }] : [];
  });
}

/** The last span that was converted; the next series usually has the same. */
let range = { fromMs: 0, toMs: 0, fromNs: 0n, toNs: -1n, descending: false };

export function runsIn(measurement: Measurement, series: Series, [fromMs, toMs]: Span): Iterable<Run> {
  if (range.fromMs !== fromMs || range.toMs !== toMs)
    range = {
      fromMs,
      toMs,
      fromNs: BigInt(fromMs) * 1_000_000n,
      toNs: BigInt(toMs) * 1_000_000n - 1n,
      descending: false,
    };
  return measurement.runs(series, range);
}

/** Sorts series by id, as chunks store them. In any other order, a large fleet's chunks would be decoded again for each series. */
export function inStoredOrder(series: readonly Series[] = []): Series[] {
  return series.toSorted((a, b) => a.id - b.id);
}

/** The start of a row's bucket, in ms. Eras (time partitions) are whole hours, so buckets never straddle them. */
export function bucketOf({ era, timesNs }: Run, row: number, bucketMs: number): number {
  const offsetNs = timesNs[row] as number;
  return era * ERA_S * 1_000 + Math.floor(offsetNs / (bucketMs * NS_PER_MS)) * bucketMs;
}

/** Adds one series' raw readings or rollups to buckets. A metric that the series lacks costs one lookup. */
export function addRun(buckets: Buckets, run: Run, metrics: readonly MetricSource[], bucketMs: number): void {
  for (const { name, places } of metrics) {
    const sums = run.column(places[0] as number)?.values;
    if (sums === undefined) continue;
    const columns = places.map((place) => run.column(place)?.values);
    if (columns.includes(undefined)) continue;
    const [, counts, mins = sums, maxs = sums, lasts = sums] = columns;
    const { timesNs, to } = run;
    for (let row = run.from; row < to;) {
      if (Number.isNaN(sums[row])) row++;
      else {
        const startMs = bucketOf(run, row, bucketMs);
        const endNs = (startMs + bucketMs - run.era * ERA_S * 1_000) * NS_PER_MS;
        const summary = summaryIn(buckets, startMs, name);
        let minuteEndNs = (Math.floor(summary.lastAt / MINUTE_NS) + 1) * MINUTE_NS;
        for (; row < to && (timesNs[row] as number) < endNs; row++) {
          const atNs = timesNs[row] as number;
          if (Number.isNaN(sums[row])) continue;
          if (atNs >= minuteEndNs) {
            minuteEndNs = (Math.floor(atNs / MINUTE_NS) + 1) * MINUTE_NS;
            summary.minutes++;
          }
          summary.sum += sums[row] as number;
          summary.count += counts === undefined ? 1 : (counts[row] as number);
          summary.min = Math.min(summary.min, mins[row] as number);
          summary.max = Math.max(summary.max, maxs[row] as number);
          if (atNs < summary.lastAt) continue;
          summary.last = lasts[row] as number;
          summary.lastAt = atNs;
        }
      }
    }
  }
}

export function coarser(buckets: Buckets, bucketMs: number): Buckets {
  const result: Buckets = new Map();
  for (const [startMs, metrics] of [...buckets].sort(([a], [b]) => a - b)) {
    for (const [name, { sum, count, min, max, last }] of metrics) {
      const summary = summaryIn(result, Math.floor(startMs / bucketMs) * bucketMs, name);
      summary.sum += sum;
      summary.count += count;
      summary.min = Math.min(summary.min, min);
      summary.max = Math.max(summary.max, max);
      summary.last = last;
    }
  }
  return result;
}

export function isSameSummary(a: Summary, b: Summary | undefined): boolean {
  if (b === undefined || a.count !== b.count || a.min !== b.min || a.max !== b.max || a.last !== b.last) return false;
  return Math.abs(a.sum - b.sum) <= ROUNDING * a.count * a.count * Math.max(Math.abs(a.min), Math.abs(a.max));
}

function summaryIn(buckets: Buckets, startMs: number, metric: string): Summary {
  const metrics = buckets.getOrInsertComputed(startMs, () => new Map<string, Summary>());
  return metrics.getOrInsertComputed(metric, () => {
    const [min, max] = [Number.POSITIVE_INFINITY, Number.NEGATIVE_INFINITY];
    return { sum: 0, count: 0, min, max, last: 0, lastAt: -1, minutes: 0 };
  });
}

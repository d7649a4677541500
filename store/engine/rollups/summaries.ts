import { getOrCreate } from '../../../core/collections/index.ts';
import { ROLLUP_PARTS, type RollupPart, rollupField } from '../../../core/protocol/index.ts';
import type { Span } from '../../../core/time/index.ts';
import type { Run } from '../columns.ts';
import { ERA_S } from '../era.ts';
import type { Measurement, Series } from '../types.ts';

const NS_PER_MS = 1_000_000;
const COUNT_SUFFIX = rollupField('', 'count');
/** Sums depend on the order of addition. The tolerance is this times the largest value times the count squared. */
const ROUNDING = 1e-15;

/** One metric in one bucket. `lastAt` orders the values of a bucket. */
export type Summary = Record<RollupPart, number> & { lastAt: number };
/** Keyed by bucket start (ms), then by metric. Empty entries are absent. */
export type Buckets = Map<number, Map<string, Summary>>;

/** A metric's field ids: one for each of ROLLUP_PARTS, or a single one for raw readings. */
export interface MetricSource {
  name: string;
  places: readonly number[];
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

/** Chunks hold series by id, so in any other order a large fleet has a chunk decoded for each series. */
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
    let summary: Summary | undefined;
    let endNs = Number.NEGATIVE_INFINITY;
    for (let row = run.from; row < run.to; row++) {
      if (Number.isNaN(sums[row])) continue;
      const atNs = run.timesNs[row] as number;
      if (summary === undefined || atNs >= endNs) {
        const startMs = bucketOf(run, row, bucketMs);
        summary = summaryIn(buckets, startMs, name);
        endNs = (startMs + bucketMs - run.era * ERA_S * 1_000) * NS_PER_MS;
      }
      summary.sum += sums[row] as number;
      summary.count += counts?.[row] ?? 1;
      summary.min = Math.min(summary.min, mins[row] as number);
      summary.max = Math.max(summary.max, maxs[row] as number);
      if (atNs < summary.lastAt) continue;
      summary.last = lasts[row] as number;
      summary.lastAt = atNs;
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
  const metrics = getOrCreate(buckets, startMs, () => new Map<string, Summary>());
  return getOrCreate(metrics, metric, () => {
    return { sum: 0, count: 0, min: Number.POSITIVE_INFINITY, max: Number.NEGATIVE_INFINITY, last: 0, lastAt: -1 };
  });
}

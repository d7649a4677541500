import { LatticeError } from '../errors/index.ts';
import { ROLLUP_BUCKET_MS, ROLLUP_LEVELS } from '../protocol/index.ts';
import { outputOf } from './descriptors.ts';
import { InfluxQlReader } from './influxql-reader.ts';
import { MetricsQlReader } from './metricsql-reader.ts';
import type { Bucket, EngineReader, MetricRange, ReadTarget } from './reader.ts';
import { type StoreDeps, withoutLogin } from './target.ts';

/** Throws QUERY_UNSUPPORTED for a write-only store. */
export function createReader(target: ReadTarget, deps: StoreDeps): EngineReader {
  const { language } = outputOf(target);
  if (language !== undefined)
    return new { influxql: InfluxQlReader, metricsql: MetricsQlReader }[language](target, deps);
  const detail = `Lattice cannot query ${withoutLogin(target.url)}: its driver is ${target.driver}.`;
  throw new LatticeError('QUERY_UNSUPPORTED', detail);
}

/** The mean of each of `readBuckets`, as [start in epoch ms, value]. */
export async function readHistory(...args: Parameters<typeof readBuckets>): Promise<[number, number][]> {
  return (await readBuckets(...args)).map(({ startMs, mean }) => [startMs, mean]);
}

/**
 * The buckets that have data, oldest first. The time before the oldest raw reading is filled from minute rollups, and the time
 * before those from hour rollups, whose buckets may be further apart than `bucketMs`.
 */
export async function readBuckets(
  reader: Pick<EngineReader, 'buckets'>,
  wanted: MetricRange,
  bucketMs: number,
): Promise<Bucket[]> {
  const range = { ...wanted, fromMs: Math.max(0, Math.floor(wanted.fromMs)), toMs: Math.floor(wanted.toMs) };
  let buckets = await reader.buckets(range, bucketMs);
  for (const level of ROLLUP_LEVELS) {
    const [first] = buckets;
    if (first !== undefined && first.startMs <= range.fromMs) break;
    const stepMs = Math.max(bucketMs, ROLLUP_BUCKET_MS[level]);
    const toMs = first === undefined ? range.toMs : Math.min(range.toMs, first.startMs + bucketMs - 1);
    const older = await reader.buckets({ ...range, toMs }, stepMs, level);
    const before = older.filter(({ startMs }) => first === undefined || startMs + stepMs <= first.startMs);
    // Prefer the rollup for the oldest raw bucket if it has more readings, because retention may have trimmed the raw data.
    const edge = older[before.length];
    const endMs = (edge?.startMs ?? 0) + stepMs;
    const covered = buckets.filter(({ startMs }) => startMs < endMs);
    const isComparable = stepMs === bucketMs || endMs <= range.toMs + 1;
    if (edge && isComparable && edge.count > covered.reduce((sum, { count }) => sum + count, 0)) {
      // The newest readings may not have been rolled up yet.
      const min = Math.min(edge.min, ...covered.map((bucket) => bucket.min));
      const max = Math.max(edge.max, ...covered.map((bucket) => bucket.max));
      buckets.splice(0, covered.length, { ...edge, min, max, last: covered.at(-1)?.last ?? edge.last });
    }
    buckets = [...before, ...buckets];
  }
  return buckets;
}

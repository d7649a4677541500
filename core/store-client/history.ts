import { LatticeError } from '../errors/index.ts';
import { ROLLUP_BUCKET_MS, ROLLUP_LEVELS } from '../protocol/index.ts';
import { InfluxQlReader } from './influxql-reader.ts';
import { MetricsQlReader } from './metricsql-reader.ts';
import type { EngineReader, MetricRange, ReadTarget } from './reader.ts';
import { type StoreDeps, withoutLogin } from './target.ts';

/** Throws QUERY_UNSUPPORTED for a write-only store. */
export function createReader(target: ReadTarget, deps: StoreDeps): EngineReader {
  if (target.driver === 'line-protocol')
    throw new LatticeError(
      'QUERY_UNSUPPORTED',
      `Lattice cannot query ${withoutLogin(target.url)}: its driver is line-protocol.`,
    );
  return target.driver === 'victoriametrics' ? new MetricsQlReader(target, deps) : new InfluxQlReader(target, deps);
}

/**
 * The mean of each bucket, as [start in epoch ms, value], oldest first. The time before the oldest raw reading is filled from
 * minute rollups, and the time before those from hour rollups, whose points may be further apart than `bucketMs`.
 */
export async function readHistory(
  reader: Pick<EngineReader, 'buckets'>,
  wanted: MetricRange,
  bucketMs: number,
): Promise<[number, number][]> {
  const range = { ...wanted, fromMs: Math.max(0, Math.floor(wanted.fromMs)), toMs: Math.floor(wanted.toMs) };
  let buckets = await reader.buckets(range, bucketMs);
  for (const level of ROLLUP_LEVELS) {
    const [first] = buckets;
    if (first !== undefined && first.startMs <= range.fromMs) break;
    const stepMs = Math.max(bucketMs, ROLLUP_BUCKET_MS[level]);
    const toMs = first === undefined ? range.toMs : Math.min(range.toMs, first.startMs + bucketMs - 1);
    const older = await reader.buckets({ ...range, toMs }, stepMs, level);
    // Prefer the rollup for the oldest raw bucket if it has more readings, because retention may have trimmed the raw data.
    const whole = older.find(
      ({ startMs, count }) => stepMs === bucketMs && startMs === first?.startMs && count > first.count,
    );
    const before = older.filter(({ startMs }) => first === undefined || startMs + stepMs <= first.startMs);
    buckets = [...before, ...(whole ? buckets.with(0, whole) : buckets)];
  }
  return buckets.map(({ startMs, mean }) => [startMs, mean]);
}

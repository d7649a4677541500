import { LatticeError } from '../../base/errors/index.ts';
import { bucketStart, HOUR_MS } from '../../base/time/index.ts';
import { ROLLUP_BUCKET_MS, ROLLUP_LEVELS } from '../../protocol/index.ts';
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

/**
 * The buckets that have data, oldest first. Where raw readings have expired, they come from minute rollups, or else from hour
 * rollups, whose buckets may be further apart than `bucketMs`.
 */
export async function readBuckets(
  reader: Pick<EngineReader, 'buckets'>,
  wanted: MetricRange,
  bucketMs: number,
): Promise<Bucket[]> {
  const range = { ...wanted, fromMs: Math.max(0, Math.floor(wanted.fromMs)), toMs: Math.floor(wanted.toMs) };
  let buckets = await reader.buckets(range, bucketMs);
  const hourStepMs = Math.max(bucketMs, HOUR_MS);
  // A gap of over an hour may mean that raw readings have expired, so fetch hourly rollups to compare with. Buckets wider than an hour also
  // pass this test, on purpose: a gap could lie inside one, and the extra query is cheap.
  const hasGap = buckets.some(({ startMs }, at) => (buckets[at + 1]?.startMs ?? range.toMs) - startMs > HOUR_MS);
  const hours = hasGap ? await reader.buckets(range, hourStepMs, '1h') : [];
  for (const level of ROLLUP_LEVELS) {
    // Rollups must fill in the time before `completeMs`. That is usually the start of the first bucket, but old imported readings can
    // precede a span whose data has expired. In that case it is the end of the last such span.
    const completeMs = Math.max(buckets[0]?.startMs ?? range.toMs, holesEndMs(buckets, hours, hourStepMs, range) - 1);
    if (buckets.length > 0 && completeMs <= range.fromMs) break;
    const stepMs = Math.max(bucketMs, ROLLUP_BUCKET_MS[level]);
    const toMs = Math.min(range.toMs, bucketStart(completeMs, bucketMs) + bucketMs - 1);
    const later = buckets.splice(buckets.findLastIndex(({ startMs }) => startMs <= toMs + stepMs) + 1);
    const steps = byStep(buckets, stepMs);
    for (const rollup of await reader.buckets({ ...range, toMs }, stepMs, level)) {
      const covered = steps.get(rollup.startMs) ?? [];
      const isComparable = covered.length === 0 || stepMs === bucketMs || rollup.startMs + stepMs <= range.toMs + 1;
      if (!isComparable || rollup.count <= countOf(covered)) continue;
      // The newest readings may not have been rolled up yet.
      const min = Math.min(rollup.min, ...covered.map((bucket) => bucket.min));
      const max = Math.max(rollup.max, ...covered.map((bucket) => bucket.max));
      const newest = rollup.startMs + stepMs > toMs ? covered.at(-1) : undefined;
      steps.set(rollup.startMs, [{ ...rollup, min, max, last: (newest ?? rollup).last }]);
    }
    buckets = [...steps.values()]
      .flat()
      .sort((a, b) => a.startMs - b.startMs)
      .concat(later);
  }
  return buckets;
}

const byStep = (buckets: Bucket[], stepMs: number) =>
  Map.groupBy(buckets, ({ startMs }) => bucketStart(startMs, stepMs));
const countOf = (buckets: Bucket[] = []): number => buckets.reduce((sum, { count }) => sum + count, 0);

/**
 * The end of the last span whose data has expired, or 0. Such a span is two consecutive intervals of `stepMs` in which `buckets` count
 * fewer readings than the hourly rollups do. One interval is not enough, since its rollup may still count a deleted reading.
 */
function holesEndMs(buckets: Bucket[], hours: Bucket[], stepMs: number, { toMs }: MetricRange): number {
  const steps = byStep(hours.length > 0 ? buckets : [], stepMs);
  const isShort = (hour?: Bucket) => hour !== undefined && hour.count > countOf(steps.get(hour.startMs));
  const last = hours.findLast((hour, at) => isShort(hour) && isShort(hours[at - 1]));
  return last ? Math.min(toMs + 1, last.startMs + stepMs) : 0;
}

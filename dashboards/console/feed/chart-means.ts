import {
  type Bucket,
  type EngineReader,
  type MetricRange,
  readBuckets,
} from '../../../core/clients/store-client/index.ts';
import type { Summary } from '../../../core/history/aggregate.ts';
import { aligned, type ReadSummaries, timelineOf } from '../../../core/history/means/timeline.ts';
import { type PeriodMean, weightedMeans } from '../../../core/history/means/weighted.ts';
import type { TimeRange } from '../../../core/history/selection.ts';
import { ROLLUP_BUCKET_MS } from '../../../core/protocol/index.ts';

const STEPS_MS = [1, 5, 15, 60, 300, 900, 3_600, 21_600].map((seconds) => seconds * 1_000);
/**
 * A chart reads at most STEPS_MAX summaries, so each covers 5 s in a day's chart, a minute in a week's, and an hour in a year's. Summaries
 * of unevenly spaced readings are then replaced with one-minute summaries, up to about MINUTES_MAX of those.
 */
const STEPS_MAX = 18_000;
const MINUTES_MAX = 100_000;

export interface ChartMeans {
  buckets: Bucket[];
  /** The mean of the whole range up to now; absent without readings. */
  overall?: PeriodMean;
}

/** Like `readBuckets`, with means that are weighted by time. */
export async function chartMeans(
  reader: Pick<EngineReader, 'buckets'>,
  range: MetricRange,
  bucketMs: number,
  nowMs: number,
): Promise<ChartMeans> {
  const buckets = await readBuckets(reader, range, bucketMs);
  const [first, last] = [buckets[0], buckets.at(-1)];
  if (first === undefined || last === undefined) return { buckets };
  const filled = {
    fromMs: Math.max(range.fromMs, first.startMs),
    toMs: Math.min(range.toMs + 1, last.startMs + widthMsOf(last, bucketMs)),
  };
  const stepMs = STEPS_MS.find((ms) => ms * STEPS_MAX >= filled.toMs - filled.fromMs) ?? bucketMs;
  const pages: Summary[][] = [];
  for await (const page of timelineOf(summariesFrom(reader, range), filled, { stepMs, minutesMax: MINUTES_MAX }))
    pages.push(page);

  const whole = aligned(
    { fromMs: range.fromMs, toMs: Math.min(range.toMs, Math.max(nowMs, last.startMs + 1)) },
    stepMs,
  );
  const at = (timeMs: number): TimeRange => aligned({ fromMs: timeMs, toMs: timeMs + 1 }, bucketMs);
  const byStart = new Map(buckets.map((bucket) => [bucket.startMs, bucket]));
  for await (const { fromMs, mean } of weightedMeans(pages, { at }, whole, nowMs)) {
    const bucket = byStart.get(fromMs);
    // The time-weighted mean includes the value carried over from the previous bucket, so it can lie outside this bucket's minimum and
    // maximum. Clamp it, so that a bucket with a single reading shows the measured value.
    if (bucket !== undefined) bucket.mean = Math.max(bucket.min, Math.min(bucket.max, mean));
  }
  for await (const overall of weightedMeans(pages, { at: () => whole }, whole, nowMs)) return { buckets, overall };
  return { buckets };
}

const widthMsOf = ({ level }: Bucket, stepMs: number): number => Math.max(stepMs, level ? ROLLUP_BUCKET_MS[level] : 0);

function summariesFrom(reader: Pick<EngineReader, 'buckets'>, series: MetricRange): ReadSummaries {
  return async function* ({ fromMs, toMs }, stepMs = 1) {
    if (toMs <= 0) return;
    yield (await readBuckets(reader, { ...series, fromMs, toMs: toMs - 1 }, stepMs)).map((bucket) => {
      const { startMs, min, max, mean, count, last } = bucket;
      return { timeMs: startMs, widthMs: widthMsOf(bucket, stepMs), min, max, sum: mean * count, count, last };
    });
  };
}

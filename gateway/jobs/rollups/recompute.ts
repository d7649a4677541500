import { inBuckets, type Span } from '../../../core/base/time/index.ts';
import type { RepairSide, TimeSeriesStore } from '../../outputs/index.ts';
import { LEVELS } from './levels.ts';
import { bucketsStatement, fieldsStatement, metricsIn, pointsOf } from './statements.ts';

const BUCKETS_PER_QUERY = 60;

/** Recomputes a span's rollups, for readings that did not pass through a gateway. Resolves with the number of points written. */
export async function recomputeRollups(
  store: Pick<TimeSeriesStore, 'query'> & Pick<RepairSide, 'writeTo'>,
  span: Span,
): Promise<number> {
  const { signal } = new AbortController();
  let written = 0;
  for (const level of LEVELS) {
    const [[fromMs, toMs] = span] = inBuckets([span], level.bucketMs);
    const stepMs = BUCKETS_PER_QUERY * level.bucketMs;
    for (const metric of metricsIn(await store.query(fieldsStatement(level)), level)) {
      for (let atMs = fromMs; atMs < toMs; atMs += stepMs) {
        const piece: Span = [atMs, Math.min(toMs, atMs + stepMs)];
        const points = pointsOf(await store.query(bucketsStatement(level, [metric], piece)), [metric]);
        written += points.length - (await store.writeTo(points, { signal, policy: level.name })).rejected.length;
      }
    }
  }
  return written;
}

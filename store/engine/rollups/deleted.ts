import type { Span } from '../../../core/base/time/index.ts';
import { ROLLUP_BUCKET_MS, type RollupLevel } from '../../../core/protocol/index.ts';
import type { MeasurementRecord } from '../catalogue/index.ts';
import { toTimeNs } from '../era.ts';
import type { Points } from '../points.ts';
import { rollupKey } from './device-rollups.ts';
import { bucketOf } from './summaries.ts';

export interface PointRange {
  keys: readonly string[];
  /** Both ends are inclusive. */
  fromNs: bigint;
  toNs: bigint;
}

/**
 * Finds the rollups that include points about to be deleted from `sources`. The delete itself misses them, since a bucket starts
 * before its points and its series may have fewer tags. `recompute` covers buckets that other points may share.
 */
export function rollupsToDelete(
  points: Points,
  sources: readonly MeasurementRecord[],
  level: RollupLevel,
  { keys, fromNs, toNs }: PointRange,
): (PointRange & { recompute: Span }) | undefined {
  const bucketMs = ROLLUP_BUCKET_MS[level];
  const devices = new Set<string>();
  let [firstMs, lastNs, isShared] = [Number.POSITIVE_INFINITY, fromNs, false];
  for (const source of sources) {
    for (const series of keys.flatMap((key) => source.seriesByKey.get(key) ?? [])) {
      const [[first], [last]] = [false, true].map((isDescending) =>
        points.runs(source, series.id, { fromNs, toNs, isDescending, oldest: undefined }),
      ) as [ReturnType<Points['runs']>, ReturnType<Points['runs']>];
      if (first === undefined || last === undefined) continue;
      const device = rollupKey(series);
      const startMs = bucketOf(first, first.from, bucketMs);
      if (device === series.key && BigInt(startMs) * 1_000_000n >= fromNs) continue;
      devices.add(device);
      isShared ||= device !== series.key;
      firstMs = Math.min(firstMs, startMs);
      const endNs = toTimeNs(last.era, last.timesNs[last.to - 1] as number);
      if (endNs > lastNs) lastNs = endNs;
    }
  }
  if (devices.size === 0) return undefined;
  const recompute: Span = [firstMs, isShared ? Number(lastNs / 1_000_000n) + 1 : firstMs + bucketMs];
  return { keys: [...devices], fromNs: BigInt(firstMs) * 1_000_000n, toNs: lastNs, recompute };
}

import { z } from 'zod';
import { DAY_MS } from '../../../core/base/time/units.ts';

const WEEK_DAYS = 7;
const SAMPLES_MAX = 3 * WEEK_DAYS + 1;
/** The forecast for a disk whose growth the retention will stop in time. It is finite, since JSON has no infinity. */
const NEVER_DAYS = 36_500;

const sampleSchema = z.object({ atMs: z.number(), usedBytes: z.number(), storeBytes: z.number() });
type Sample = z.infer<typeof sampleSchema>;

/** A disk's usage, sampled once a day. By `levelsAtMs`, the retention stops `storeBytes` from growing. */
export const diskHistorySchema = z.object({ samples: z.array(sampleSchema), levelsAtMs: z.number().optional() });
export type DiskHistory = z.infer<typeof diskHistorySchema>;

/**
 * Appends `sample`, and drops any samples dated after it, which came from a clock that was ahead. Once `levelsAtMs` has passed, it drops
 * all earlier samples, since they show store growth that has ended.
 */
export function withSample({ samples, levelsAtMs }: DiskHistory, sample: Sample): DiskHistory {
  if (levelsAtMs !== undefined && levelsAtMs <= sample.atMs) return { samples: [sample] };
  return { samples: [...samples.filter(({ atMs }) => atMs < sample.atMs), sample].slice(-SAMPLES_MAX), levelsAtMs };
}

/** The days until `roomBytes` is used up. Undefined if disk usage is not growing, or there are fewer than four samples. */
export function fullInDays({ samples, levelsAtMs }: DiskHistory, roomBytes: number, nowMs: number): number | undefined {
  const growth = growthPerDay(samples, 'usedBytes');
  if (growth <= 0) return undefined;
  const levelsInDays = ((levelsAtMs ?? Number.POSITIVE_INFINITY) - nowMs) / DAY_MS;
  if (roomBytes / growth <= levelsInDays) return roomBytes / growth;
  const later = growth - growthPerDay(samples, 'storeBytes');
  return later > 0 ? levelsInDays + (roomBytes - growth * levelsInDays) / later : NEVER_DAYS;
}

/**
 * The median growth in bytes per day, over all pairs of samples that are a third of the history apart. The median ignores a one-off jump,
 * such as an import, which lies between at most half of the pairs. With a full history the two samples are a week apart, which cancels
 * weekly patterns.
 */
function growthPerDay(samples: readonly Sample[], field: keyof Sample): number {
  const span = Math.floor((samples.length - 1) / 3);
  const slopes = (span > 0 ? samples.slice(span) : []).map((to, at) => {
    const from = samples[at] as Sample;
    return ((to[field] - from[field]) / (to.atMs - from.atMs)) * DAY_MS;
  });
  return slopes.sort((a, b) => a - b)[(slopes.length - 1) >> 1] ?? 0;
}

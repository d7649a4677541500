import { HOUR_MS } from '../../../../core/base/time/units.ts';
import type { History } from '../../model/history.ts';

/** A bucket's minimum or maximum, and how far it stands out from the buckets around it; negative for a dip. */
export interface Spike {
  timeMs: number;
  value: number;
  excess: number;
}

/** The fields of the form that deletes readings. */
export type SpikeDeletion = Record<'device' | 'metric' | 'from' | 'to', string> & { above?: string; below?: string };

type Buckets = Pick<History, 'points' | 'stats'>;

const NEIGHBOURS = 10;

/** The extreme that stands out most among the buckets that start in a time range. */
export function findSpike({ points, stats }: Buckets, fromMs = 0, toMs = Number.POSITIVE_INFINITY): Spike | undefined {
  let best: Spike | undefined;
  for (const [at, [timeMs]] of points.entries()) {
    if (timeMs < fromMs || timeMs > toMs) continue;
    const near = [...stats.slice(Math.max(0, at - NEIGHBOURS), at), ...stats.slice(at + 1, at + 1 + NEIGHBOURS)];
    for (const [part, sign] of [
      [0, -1],
      [1, 1],
    ] as const) {
      const value = stats[at]![part];
      // The median on the extreme's side, so that a lasting step is no spike.
      const excess =
        sign * value - (near.map((each) => sign * each[part]).sort((a, b) => a - b)[near.length >> 1] ?? Number.NaN);
      if (excess > Math.abs(best?.excess ?? 0)) best = { timeMs, value, excess: sign * excess };
    }
  }
  return best;
}

/** Selects the unbroken run of readings that are nearer to the spike than to its neighbours. `fine` is a closer look at that time. */
export function deletionOf(spike: Spike, fine: History, bounds: { fromMs: number; toMs: number }): SpikeDeletion {
  const { device, metric, points, stats, rollupsUntilMs = 0 } = fine;
  const part = spike.excess > 0 ? 1 : 0;
  const peak = stats.findIndex((each, at) => each[part] === spike.value && points[at]![0] >= spike.timeMs);
  const peakMs = points[peak]?.[0];
  if (peakMs === undefined) throw new Error('This reading is not in the store. Wait a moment, and select it again.');
  // Close up, the neighbours are nearer in time and so a better baseline, unless the spike is so long that they are part of it.
  const closeUp = findSpike(fine, peakMs, peakMs)?.excess ?? 0;
  const excess = closeUp / spike.excess > 0.25 ? closeUp : spike.excess;
  const limit = Number((spike.value - excess / 2).toPrecision(12));
  const isGood = (each: History['stats'][number]): boolean => (each[part] - limit) * excess <= 0;
  let fromMs = points[stats.findLastIndex((each, at) => at < peak && isGood(each)) + 1]![0];
  let toMs = points[stats.findIndex((each, at) => at > peak && isGood(each))]?.[0] ?? bounds.toMs;
  // A rollup is deleted only if the range contains it.
  if (peakMs < rollupsUntilMs) [fromMs, toMs] = [fromMs - (fromMs % HOUR_MS), Math.ceil(toMs / HOUR_MS) * HOUR_MS];
  const iso = (timeMs: number): string => new Date(timeMs).toISOString().replace('.000', '');
  return { device, metric, from: iso(fromMs), to: iso(toMs), [excess > 0 ? 'above' : 'below']: String(limit) };
}

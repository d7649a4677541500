import type { History } from '../../model/history.ts';
import type { Point } from './gaps.ts';

/** A point without `stats` is one reading. */
export interface Buckets {
  points: readonly Point[];
  stats?: History['stats'];
  overall?: History['overall'];
}

export const extremesOf = ({ points, stats }: Buckets, part: 0 | 1): Point[] =>
  points.map(([timeMs, mean], at) => [timeMs, stats?.[at]?.[part] ?? mean]);

/**
 * Returns the lowest and highest reading, each with its bucket's time, and the mean. The mean is the server's time-weighted one
 * (`buckets.overall`) if present, or else the average of all readings. Throws if `buckets.points` is empty.
 */
export function summaryOf(buckets: Buckets): { min: Point; mean: number; max: Point } {
  const counts = buckets.points.map((_, at) => buckets.stats?.[at]?.[2] ?? 1);
  const sum = buckets.points.reduce((total, [, mean], at) => total + mean * counts[at]!, 0);
  return {
    min: extremesOf(buckets, 0).reduce((a, b) => (b[1] < a[1] ? b : a)),
    mean: buckets.overall?.mean ?? sum / counts.reduce((total, count) => total + count),
    max: extremesOf(buckets, 1).reduce((a, b) => (b[1] > a[1] ? b : a)),
  };
}

/** Why the mean is doubtful, in parentheses after a space; empty if it is not. */
export function meanCaveat(buckets: Buckets): string {
  const { coverage = 1, notes = [] } = buckets.overall ?? {};
  const { min, mean, max } = summaryOf(buckets);
  // The last reading before the range lasts into it. The margin is for rounding errors.
  const isOutside = Math.max(min[1] - mean, mean - max[1]) > 1e-6 * Math.abs(mean);
  const percent = coverage < 0.01 ? 'under 1' : Math.round(coverage * 100);
  const caveats = [
    ...(notes.includes('estimated') ? ['estimated'] : []),
    ...(notes.includes('partial') ? [`readings cover ${percent}% of the time`] : []),
    ...(isOutside ? ['includes an earlier reading'] : []),
  ];
  return caveats.length === 0 ? '' : ` (${caveats.join('; ')})`;
}

export type Point = readonly [timeMs: number, value: number];

/** A pause longer than this many typical intervals is a gap. */
export const GAP_INTERVALS = 3.5;
/** Intervals on each side of a pause that define the typical interval. */
const NEIGHBOURS = 4;

/**
 * Splits points into times and values, with a null in each gap to break the line. The typical interval is a local median, so slow
 * sensors and rate changes cause no false gaps.
 */
export function withGaps(points: readonly Point[], bucketMs: number): [number[], (number | null)[]] {
  const intervals = points.slice(1).map(([timeMs], index) => timeMs - points[index]![0]);
  const times: number[] = [];
  const values: (number | null)[] = [];
  for (const [index, [timeMs, value]] of points.entries()) {
    times.push(timeMs);
    values.push(value);
    const intervalMs = intervals[index];
    if (intervalMs === undefined) break;
    const near = intervals.slice(Math.max(0, index - NEIGHBOURS), index + NEIGHBOURS + 1).sort((a, b) => a - b);
    if (intervalMs > GAP_INTERVALS * Math.max(bucketMs, near[(near.length - 1) >> 1]!)) {
      times.push(timeMs + intervalMs / 2);
      values.push(null);
    }
  }
  return [times, values];
}

/** Indexes of values with no neighbour to draw a line to. Null is a gap; undefined is another line's timestamp. */
export function isolatedIndexes(values: ArrayLike<number | null | undefined>): number[] {
  const own = Array.from(values, (value, index) => ({ value, index })).filter(({ value }) => value !== undefined);
  const isValue = (at: number): boolean => typeof own[at]?.value === 'number';
  return own.filter((_, at) => isValue(at) && !isValue(at - 1) && !isValue(at + 1)).map(({ index }) => index);
}

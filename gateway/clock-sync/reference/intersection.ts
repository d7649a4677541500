/*
 * Selects among time sources that each report an offset to UTC with an uncertainty (K. Marzullo, "Maintaining the Time in a
 * Distributed System", 1984; RFC 5905, section 11.2.1).
 *
 * A correct source's interval contains the true time. If most sources are correct, the true time therefore lies between the
 * lowest and the highest point that a majority of intervals cover. A source whose interval misses that range is a falseticker.
 *
 * RFC 5905 assumes no falsetickers at first and allows one more at a time until the intersection is not empty, which gives a
 * narrower range. But then two falsetickers of five that overlap the edge of two correct sources can push the true time out of
 * the range. This version always allows for the largest minority. The cost is a range no narrower than the majority's intervals;
 * the estimate within it is weighted towards the most precise source.
 */

export interface Interval {
  source: string;
  /** UTC minus monotonic. */
  offsetMs: number;
  /** Half the interval's width; positive. */
  uncertaintyMs: number;
}

export type Intersection =
  | {
      kind: 'agreed';
      offsetMs: number;
      /** Distance to the farther end of the range, which contains the true time whenever most intervals do. */
      uncertaintyMs: number;
      truechimers: string[];
      falsetickers: string[];
    }
  /** The sources disagree: no point in time lies within a majority of their intervals. */
  | { kind: 'disagreement' }
  | { kind: 'nothing' };

/** Finds the offset on which most sources agree. A single source is accepted as is; two sources must overlap. */
export function intersectionOf(intervals: readonly Interval[]): Intersection {
  if (intervals.length === 0) return { kind: 'nothing' };
  const bound = boundOf(intervals);
  if (bound === undefined) return { kind: 'disagreement' };
  const isTrue = (it: Interval): boolean => lowOf(it) <= bound.high && highOf(it) >= bound.low;
  const truechimers = intervals.filter(isTrue);
  const offsetMs = Math.min(bound.high, Math.max(bound.low, weightedOffset(truechimers)));
  return {
    kind: 'agreed',
    offsetMs,
    uncertaintyMs: Math.max(bound.high - offsetMs, offsetMs - bound.low),
    truechimers: truechimers.map(({ source }) => source),
    falsetickers: intervals.filter((it) => !isTrue(it)).map(({ source }) => source),
  };
}

/** The lowest and the highest point that more than half of the intervals cover. */
function boundOf(intervals: readonly Interval[]): { low: number; high: number } | undefined {
  const majority = Math.floor(intervals.length / 2) + 1;
  const edges = intervals.flatMap((it) => [
    { at: lowOf(it), step: 1 },
    { at: highOf(it), step: -1 },
  ]);
  // Intervals are closed: if one ends where another begins, both cover that point.
  edges.sort((a, b) => a.at - b.at || b.step - a.step);
  let low: number | undefined;
  let high: number | undefined;
  let covering = 0;
  for (const { at, step } of edges) {
    if (step === -1 && covering >= majority) high = at;
    covering += step;
    if (step === 1 && covering >= majority) low ??= at;
  }
  return low === undefined || high === undefined ? undefined : { low, high };
}

/** Mean of the offsets, each weighted by 1 / root distance (RFC 5905, section 11.2.3). */
function weightedOffset(intervals: readonly Interval[]): number {
  // Offsets are as large as Unix times, so sum them relative to the first to keep precision.
  const baseMs = intervals[0]?.offsetMs ?? 0;
  let sum = 0;
  let weights = 0;
  for (const { offsetMs, uncertaintyMs } of intervals) {
    sum += (offsetMs - baseMs) / uncertaintyMs;
    weights += 1 / uncertaintyMs;
  }
  return baseMs + sum / weights;
}

function lowOf({ offsetMs, uncertaintyMs }: Interval): number {
  return offsetMs - uncertaintyMs;
}

function highOf({ offsetMs, uncertaintyMs }: Interval): number {
  return offsetMs + uncertaintyMs;
}

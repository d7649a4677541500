import type { Run } from '../columns.ts';

/** The first row in [from, to) with a timestamp >= `timeNs`, or `to`. */
function lowerBound(timesNs: Float64Array, from: number, to: number, timeNs: number): number {
  let low = from;
  let high = to;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((timesNs[middle] as number) < timeNs) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** The rows of a run in an inclusive time range. */
export function between(run: Run, firstNs: number, lastNs: number): Run {
  const { era, timesNs } = run;
  if ((timesNs[run.from] as number) >= firstNs && (timesNs[run.to - 1] as number) <= lastNs) return run;
  const from = lowerBound(timesNs, run.from, run.to, firstNs);
  const to = lowerBound(timesNs, from, run.to, lastNs + 1);
  return { era, timesNs, from, to, column: (place) => run.column(place) };
}

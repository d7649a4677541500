/*
 * The fault-tolerant averages of Berkeley clock synchronisation.
 *
 * `cluster` (Gusella and Zatti 1989, section 4) averages the largest set of clocks within gamma of each other, so a faulty
 * outlier is ignored. `median` comes from later versions of timed: machines of one model share an error, so the commonest time
 * may be wrong. It averages the clocks within gamma of the median of the trusted hosts (of all hosts if none are named).
 */

/** The master's measurement of one gateway's clock, possibly of its own. */
export interface ClockReading {
  name: string;
  /** This clock minus the master's clock. */
  offsetMs: number;
}

export interface AverageOptions {
  /** Maximum spread between clocks that count as agreeing. */
  gammaMs: number;
  /** Names of the trusted clocks; empty means all. Only `median` uses this. */
  trusted: readonly string[];
}

export interface Averaged {
  /** Mean offset of the accepted clocks from the master's clock. */
  offsetMs: number;
  accepted: string[];
  rejected: string[];
}

export const AVERAGE_NAMES = ['cluster', 'median'] as const;
export type AverageName = (typeof AVERAGE_NAMES)[number];

/** Averages the clocks that agree. Undefined if no majority agrees (for `median`: no majority of the trusted clocks that were read). */
export function faultTolerantAverage(
  name: AverageName,
  readings: readonly ClockReading[],
  options: AverageOptions,
): Averaged | undefined {
  const sorted = readings.toSorted((a, b) => a.offsetMs - b.offsetMs || (a.name < b.name ? -1 : 1));
  const accepted = name === 'cluster' ? largestCluster(sorted, options) : nearMedian(sorted, options);
  if (accepted === undefined) return undefined;
  const names = accepted.map((reading) => reading.name);
  const offsetMs = accepted.reduce((sum, reading) => sum + reading.offsetMs, 0) / accepted.length;
  return { offsetMs, accepted: names, rejected: readings.map((one) => one.name).filter((one) => !names.includes(one)) };
}

/** The median of the clock offsets, used when no majority of clocks agrees. NaN for an empty list. */
export function medianOf(offsets: readonly number[]): number {
  const sorted = offsets.toSorted((a, b) => a - b);
  const middle = sorted.length >> 1;
  if (sorted.length % 2 === 1) return sorted[middle] as number;
  return ((sorted[middle - 1] as number) + (sorted[middle] as number)) / 2;
}

function largestCluster(sorted: ClockReading[], { gammaMs }: AverageOptions): ClockReading[] | undefined {
  let best: ClockReading[] = [];
  let from = 0;
  for (let to = 0; to < sorted.length; to++) {
    while (spread(sorted[from], sorted[to]) > gammaMs) from += 1;
    const cluster = sorted.slice(from, to + 1);
    const isTighter = cluster.length === best.length && spreadOf(cluster) < spreadOf(best);
    if (cluster.length > best.length || isTighter) best = cluster;
  }
  return best.length * 2 > sorted.length ? best : undefined;
}

function nearMedian(sorted: ClockReading[], { gammaMs, trusted }: AverageOptions): ClockReading[] | undefined {
  const known = sorted.filter(({ name }) => trusted.includes(name));
  const voters = known.length > 0 ? known : sorted;
  const median = medianOf(voters.map(({ offsetMs }) => offsetMs));
  const isNear = ({ offsetMs }: ClockReading): boolean => Math.abs(offsetMs - median) <= gammaMs / 2;
  if (voters.filter(isNear).length * 2 <= voters.length) return undefined;
  return sorted.filter(isNear);
}

function spreadOf(cluster: ClockReading[]): number {
  return spread(cluster[0], cluster.at(-1));
}

function spread(first: ClockReading | undefined, last: ClockReading | undefined): number {
  return (last?.offsetMs ?? 0) - (first?.offsetMs ?? 0);
}

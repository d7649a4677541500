import { z } from 'zod';
import type { CoverageSnapshot } from './coverage.ts';

const count = z.int().min(0);
const coverageSchema = z.object({ floor: count, ranges: z.array(z.tuple([count, count])).default([]) });

/** How far the copying is, as it is saved with the account that hangs on it. */
export const replicationProgressSchema = z.object({
  /** How many stores had to have a record for it to count. */
  storesNeeded: z.int().min(1),
  /** What counts as stored or rejected. */
  settled: coverageSchema,
  /** What each store has, by its name. */
  targets: z.record(z.string(), coverageSchema),
});
export type ReplicationProgress = z.output<typeof replicationProgressSchema>;

/** As it was when there was one store: all records below the position were in it. */
export function progressBelow(position: number): ReplicationProgress {
  return { storesNeeded: 1, settled: { floor: position, ranges: [] }, targets: {} };
}

/** What is left of it when the log ends at a position; what comes there next is not what was there. */
export function cutProgress(progress: ReplicationProgress, end: number): ReplicationProgress {
  const cut = ({ floor, ranges }: CoverageSnapshot): CoverageSnapshot => ({
    floor: Math.min(floor, end),
    ranges: ranges.flatMap(([from, to]): [number, number][] => (from < end ? [[from, Math.min(to, end - 1)]] : [])),
  });
  const targets = Object.entries(progress.targets).map(([name, coverage]) => [name, cut(coverage)]);
  return { ...progress, settled: cut(progress.settled), targets: Object.fromEntries(targets) };
}

/**
 * Where each of these stores begins. When other stores are configured than before, or another number has to have a record, records may count now
 * that did not: then each is written again from the first that does not count, which changes nothing where it is.
 */
export function startOf(
  progress: ReplicationProgress,
  names: readonly string[],
  storesNeeded: number,
): CoverageSnapshot[] {
  const { settled, targets } = progress;
  const known = Object.keys(targets);
  // Of the time of one store.
  if (known.length === 0) return names.map((_name, at) => (at === 0 ? settled : { floor: 0, ranges: [] }));
  const isSame =
    storesNeeded === progress.storesNeeded &&
    known.length === names.length &&
    names.every((name) => targets[name] !== undefined);
  return names.map((name) => {
    const before = targets[name] ?? { floor: 0, ranges: [] };
    return isSame ? before : { floor: Math.min(before.floor, settled.floor), ranges: [] };
  });
}

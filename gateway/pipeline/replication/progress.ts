import { z } from 'zod';
import type { CoverageSnapshot } from './coverage.ts';

const count = z.int().min(0);
const coverageSchema = z.object({ floor: count, ranges: z.array(z.tuple([count, count])) });

/** Replication progress, checkpointed together with the delivery accounting. */
export const replicationProgressSchema = z.object({
  /** The write quorum: how many stores must have a record for it to count as stored. */
  storesNeeded: z.int().min(1),
  /** The buffer positions of records that have reached the write quorum or were rejected. */
  settled: coverageSchema,
  /** The buffer positions already written to each store, by store name. */
  targets: z.record(z.string(), coverageSchema),
});
export type ReplicationProgress = z.output<typeof replicationProgressSchema>;

/** Progress that names no stores yet, with every record below the position settled. */
export function progressBelow(position: number): ReplicationProgress {
  return { storesNeeded: 1, settled: { floor: position, ranges: [] }, targets: {} };
}

/** Truncates the progress to a shortened log, whose later positions will be reused. */
export function cutProgress(progress: ReplicationProgress, end: number): ReplicationProgress {
  const cut = ({ floor, ranges }: CoverageSnapshot): CoverageSnapshot => ({
    floor: Math.min(floor, end),
    ranges: ranges.flatMap(([from, to]): [number, number][] => (from < end ? [[from, Math.min(to, end - 1)]] : [])),
  });
  const targets = Object.entries(progress.targets).map(([name, coverage]) => [name, cut(coverage)]);
  return { ...progress, settled: cut(progress.settled), targets: Object.fromEntries(targets) };
}

/**
 * For each store, the buffer positions that need not be written after a restart. If the stores or the write quorum have changed,
 * each store resumes no later than the first record without a quorum; repeated writes are idempotent.
 */
export function startOf(
  progress: ReplicationProgress,
  names: readonly string[],
  storesNeeded: number,
): CoverageSnapshot[] {
  const { settled, targets } = progress;
  const known = Object.keys(targets);
  // Progress that names no stores applies only to the first store.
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

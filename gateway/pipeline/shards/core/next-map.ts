import type { ShardMap, ShardWeight } from '../../../../core/protocol/index.ts';
import { planShards } from './plan.ts';
import { isReadyBy, type ShardReport } from './report.ts';

export interface SiteView {
  members: readonly string[];
  dead: ReadonlySet<string>;
  /** Weights set by operators, by gateway. */
  setWeights: ReadonlyMap<string, number>;
  /** The load-based factors (0.2 to 1) that scale each gateway's weight. */
  factors: ReadonlyMap<string, number>;
  reports: ReadonlyMap<string, ShardReport>;
}

/** Computes the next shard map, under the leader's `term`; undefined if the current map needs no change. */
export function nextMap(before: ShardMap | undefined, view: SiteView, term: number): ShardMap | undefined {
  const members = [...view.members].sort();
  const weights = weightsOf(members, view);
  // The new epoch must exceed all that gateways report: after the cluster is recreated, one with a higher epoch would ignore the
  // map.
  const known = Math.max(0, ...[...view.reports.values()].map((report) => report.epoch));
  const epoch = Math.max(before?.epoch ?? 0, known) + 1;
  const shards = planShards(before?.shards ?? [], {
    members,
    epoch,
    dead: view.dead,
    weights: effectiveWeights(weights),
    isReady: (gateway, shard, since) => isReadyBy(view.reports.get(gateway), shard, since),
  });
  const isRight =
    before !== undefined &&
    before.epoch >= known &&
    before.members.join() === members.join() &&
    JSON.stringify(before.weights) === JSON.stringify(weights) &&
    shards.every((entry, shard) => entry === before.shards[shard]);
  return isRight ? undefined : { epoch, term, members, weights, shards };
}

function effectiveWeights(weights: ShardMap['weights']): Map<string, number> {
  return new Map(Object.entries(weights).map(([gateway, { set, factor }]) => [gateway, set * factor]));
}

/** The gateways' non-default weights. `members` is sorted, so equal weights serialize identically. */
function weightsOf(members: readonly string[], { setWeights, factors }: SiteView): Record<string, ShardWeight> {
  const entries = members.map((member): [string, ShardWeight] => [
    member,
    { set: setWeights.get(member) ?? 1, factor: factors.get(member) ?? 1 },
  ]);
  return Object.fromEntries(entries.filter(([, { set, factor }]) => set !== 1 || factor !== 1));
}

export function movedShards(before: ShardMap | undefined, after: ShardMap): number {
  return after.shards.filter(({ owner }, shard) => before?.shards[shard]?.owner !== owner).length;
}

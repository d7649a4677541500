import type { ShardMap, ShardWeight } from '../../../../core/protocol/index.ts';
import { planShards } from './plan.ts';
import { isReadyBy, type ShardReport } from './report.ts';

export interface SiteView {
  members: readonly string[];
  dead: ReadonlySet<string>;
  /** What operators have set, by gateway. */
  setWeights: ReadonlyMap<string, number>;
  /** By what the load multiplies them, by gateway. */
  factors: ReadonlyMap<string, number>;
  reports: ReadonlyMap<string, ShardReport>;
}

/** The map that is to follow, written by the leader with this token; undefined when the one that stands is right. */
export function nextMap(before: ShardMap | undefined, view: SiteView, term: number): ShardMap | undefined {
  const members = [...view.members].sort();
  const weights = weightsOf(members, view);
  // Where the group began anew, gateways still go by a later map of the one before, and would pass over what follows.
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

/** A gateway's part of the whole is in proportion to it. */
export function effectiveWeights(weights: ShardMap['weights']): Map<string, number> {
  return new Map(Object.entries(weights).map(([gateway, { set, factor }]) => [gateway, set * factor]));
}

/** In the order of names, so that equal weights are written alike. */
function weightsOf(members: readonly string[], { setWeights, factors }: SiteView): Record<string, ShardWeight> {
  const entries = members.map((member): [string, ShardWeight] => [
    member,
    { set: setWeights.get(member) ?? 1, factor: factors.get(member) ?? 1 },
  ]);
  return Object.fromEntries(entries.filter(([, { set, factor }]) => set !== 1 || factor !== 1));
}

/** Shards whose owner another map has changed; for the log and the ledger. */
export function movedShards(before: ShardMap | undefined, after: ShardMap): number {
  return after.shards.filter(({ owner }, shard) => before?.shards[shard]?.owner !== owner).length;
}

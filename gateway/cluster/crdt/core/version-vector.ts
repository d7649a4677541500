/** `site/gateway~incarnation`. A gateway that lost its disk, or was removed and re-added, becomes a new replica. */
export type ReplicaId = string;

/** Identifies a write as the nth of a replica, counted from 1. */
export interface Dot {
  replica: ReplicaId;
  counter: number;
}

/** For each replica, the counter of its newest known write; all earlier ones are known too. Missing replicas are at 0. */
export type VersionVector = ReadonlyMap<ReplicaId, number>;

export function covers(vector: VersionVector, dot: Dot): boolean {
  return dot.counter <= (vector.get(dot.replica) ?? 0);
}

/** Whether `vector` covers every write that `other` covers. */
export function dominates(vector: VersionVector, other: VersionVector): boolean {
  for (const [replica, counter] of other) if (counter > (vector.get(replica) ?? 0)) return false;
  return true;
}

/** Whether the vectors have no write in common. */
export function areDisjoint(one: VersionVector, other: VersionVector): boolean {
  for (const [replica, counter] of one) if (counter > 0 && (other.get(replica) ?? 0) > 0) return false;
  return true;
}

export function sameVector(one: VersionVector, other: VersionVector): boolean {
  return dominates(one, other) && dominates(other, one);
}

/** Pointwise maximum. */
export function joinVectors(one: VersionVector, other: VersionVector): Map<ReplicaId, number> {
  const joined = new Map(one);
  for (const [replica, counter] of other) {
    if (counter > (joined.get(replica) ?? 0)) joined.set(replica, counter);
  }
  return joined;
}

/** Pointwise minimum; empty for no vectors. */
export function meetVectors(vectors: readonly VersionVector[]): Map<ReplicaId, number> {
  const [first, ...rest] = vectors;
  const met = new Map<ReplicaId, number>();
  for (const [replica, counter] of first ?? []) {
    const least = rest.reduce((least, vector) => Math.min(least, vector.get(replica) ?? 0), counter);
    if (least > 0) met.set(replica, least);
  }
  return met;
}

export function byReplica([one]: [ReplicaId, number], [other]: [ReplicaId, number]): number {
  return one < other ? -1 : Number(one > other);
}

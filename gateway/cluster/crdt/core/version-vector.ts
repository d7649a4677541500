/** A replica of the state: `site/gateway~life`. A gateway that lost its disk, or was removed and added again, is a new one. */
export type ReplicaId = string;

/** Which write: the nth of a replica, counted from 1. */
export interface Dot {
  replica: ReplicaId;
  counter: number;
}

/** For each replica the number of its newest write that is known; all before it are known too. Who is not named stands at 0. */
export type VersionVector = ReadonlyMap<ReplicaId, number>;

export function covers(vector: VersionVector, dot: Dot): boolean {
  return dot.counter <= (vector.get(dot.replica) ?? 0);
}

/** Whether everything that `other` knows is known to `vector`. */
export function dominates(vector: VersionVector, other: VersionVector): boolean {
  for (const [replica, counter] of other) if (counter > (vector.get(replica) ?? 0)) return false;
  return true;
}

/** Whether there is no write that both know. */
export function areDisjoint(one: VersionVector, other: VersionVector): boolean {
  for (const [replica, counter] of one) if (counter > 0 && (other.get(replica) ?? 0) > 0) return false;
  return true;
}

export function sameVector(one: VersionVector, other: VersionVector): boolean {
  return dominates(one, other) && dominates(other, one);
}

/** What either knows. */
export function joinVectors(one: VersionVector, other: VersionVector): Map<ReplicaId, number> {
  const joined = new Map(one);
  for (const [replica, counter] of other) {
    if (counter > (joined.get(replica) ?? 0)) joined.set(replica, counter);
  }
  return joined;
}

/** What all know; nothing when there is none. */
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

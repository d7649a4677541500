import { joinVectors, type VersionVector } from './version-vector.ts';

/**
 * Orders the writes to a last-writer-wins register: by epoch (a counter raised to override a timestamp too far in the future),
 * then by timestamp. The replica id breaks ties.
 */
export interface Rank {
  epoch: number;
  stampMs: number;
}

/**
 * Summarises the tombstones that a replica has pruned. `vector` covers them and, by causality, the values that they removed. The
 * epoch and timestamp are the greatest among them: a write to an empty field must exceed these, since other replicas may still
 * have the tombstone.
 */
export interface Floor extends Rank {
  vector: VersionVector;
}

export const NO_FLOOR: Floor = { vector: new Map(), epoch: 0, stampMs: 0 };

export function joinFloors(one: Floor, other: Floor): Floor {
  const { epoch, stampMs } = isAbove(one, other) ? one : other;
  return { vector: joinVectors(one.vector, other.vector), epoch, stampMs };
}

export function isAbove(one: Rank, other: Rank): boolean {
  return one.epoch === other.epoch ? one.stampMs > other.stampMs : one.epoch > other.epoch;
}

import { joinVectors, type VersionVector } from './version-vector.ts';

/** The place of a write in the order of those at a last-writer leaf, before its replica decides. */
export interface Rank {
  epoch: number;
  stampMs: number;
}

/**
 * What a replica has dropped of removals. `vector` also covers all that these have removed, since who knows of a removal knows what it was made
 * after. The rank is the greatest among them: a write at a leaf where nothing stands has to be above it, since others may not have dropped the
 * removal yet.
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

export type { Bucket } from './buckets.ts';
export { byDot, type Delta, type DeltaEntry, deltaEntry } from './delta.ts';
export type { Entry } from './entry.ts';
export { siblingsOf } from './entry.ts';
export { type Floor, NO_FLOOR } from './floor.ts';
export { DIGEST_FANOUT, SUM_BYTES } from './live-digest.ts';
export { keepsSiblings, NAME_BYTES_MAX, type Place, type StateValue } from './path.ts';
export { State, type StateOptions } from './state.ts';
export {
  covers,
  dominates,
  joinVectors,
  meetVectors,
  type ReplicaId,
  sameVector,
  type VersionVector,
} from './version-vector.ts';

import { BucketSums } from '../../../../core/base/structures/index.ts';
import { fnv1a } from '../../../../core/protocol/index.ts';
import type { Entry } from './entry.ts';

/** Fan-out of the hash tree: the number of bucket groups, and of buckets in each group. */
export const DIGEST_FANOUT = BucketSums.FANOUT;
const DIGEST_BUCKETS = DIGEST_FANOUT * DIGEST_FANOUT;
/** Size of a bucket's hash sum: two 32-bit words. */
export const SUM_BYTES = 8;

/**
 * A two-level hash tree over the live entries, which lets replicas find where they differ. Documents fall into 64 x 64 buckets,
 * each holding the sum of its entries' hashes, so entries can be added and removed in any order. Tombstones are excluded, since
 * one of two equal replicas may have pruned them already.
 */
export class LiveDigest extends BucketSums {
  add(entry: Entry): void {
    if (entry.value !== undefined) this.#change(entry, 1);
  }

  remove(entry: Entry): void {
    if (entry.value !== undefined) this.#change(entry, -1);
  }

  #change(entry: Entry, sign: 1 | -1): void {
    const docHash = entry.doc.hash;
    const dotHash = entry.history.hash ^ Math.imul(entry.counter, 0x9e3779b1) ^ Math.floor(entry.counter / 2 ** 32);
    const leafHash = fnv1a(entry.leaf);
    const low = mix(docHash, mix(leafHash, dotHash));
    const high = mix(dotHash ^ 0x5bd1e995, mix(docHash ^ 0x27d4eb2f, leafHash));
    this.addToBucket(bucketOfHash(docHash), sign * low, sign * high);
  }
}

export function bucketOfDoc({ hash }: { hash: number }): number {
  return bucketOfHash(hash);
}

function bucketOfHash(hash: number): number {
  return (hash >>> 0) % DIGEST_BUCKETS;
}

/** The finaliser of MurmurHash3 over two words. */
function mix(one: number, other: number): number {
  let hash = Math.imul(one, 0xcc9e2d51) ^ other;
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b);
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35);
  return (hash ^ (hash >>> 16)) >>> 0;
}

import { BucketSums } from '../../../core/base/structures/index.ts';
import { isPrivate } from '../private-topics.ts';
import { hash53 } from '../set-hash.ts';

/** Identifies one version of a retained message or tombstone. */
export interface RetainedKey {
  topic: string;
  stampMs: number;
  stampBroker: string;
}

/** The fan-out of the digest's hash tree: the number of groups, and of buckets per group. */
export const FANOUT = BucketSums.FANOUT;
export const BUCKETS = FANOUT * FANOUT;
/** The size of a bucket's checksum: two 32-bit halves. */
export const SUM_BYTES = 8;

/**
 * An incremental digest of the retained set. Topics hash into 64 x 64 buckets, each holding the 64-bit sum of its keys' hashes,
 * so keys can be added and removed in any order.
 */
export class RetainedDigest extends BucketSums {
  /** Ignores `$SYS` topics. */
  add(key: RetainedKey): void {
    this.#change(key, 1);
  }

  /** The key must have been added. */
  remove(key: RetainedKey): void {
    this.#change(key, -1);
  }

  #change({ topic, stampMs, stampBroker }: RetainedKey, sign: 1 | -1): void {
    if (isPrivate(topic)) return;
    const [low, high] = hash53(`${topic}\0${stampMs}\0${stampBroker}`);
    this.addToBucket(bucketOf(topic), sign * low, sign * high);
  }
}

export function bucketOf(topic: string): number {
  return hash53(topic)[0] % BUCKETS;
}

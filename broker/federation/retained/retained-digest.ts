import { BucketSums } from '../../../core/collections/index.ts';
import { isPrivate } from '../private-topics.ts';
import { hash53 } from '../set-hash.ts';

/** What tells one retained message, or one that was deleted, from another. */
export interface RetainedKey {
  topic: string;
  stampMs: number;
  stampBroker: string;
}

/** Groups of buckets, and buckets in a group. */
export const FANOUT = BucketSums.FANOUT;
export const BUCKETS = FANOUT * FANOUT;
/** A sum: two lanes of 32 bits. */
export const SUM_BYTES = 8;

/**
 * The sums over a set of retained messages, kept while it changes: topics fall into 64 x 64 buckets, and each bucket has the
 * sum of its keys' hashes, 64 bits in two lanes. A sum takes a key back as easily as it takes it in, in any order.
 */
export class RetainedDigest extends BucketSums {
  /** Of a message or a tombstone that is new in the set. `$SYS` is passed over. */
  add(key: RetainedKey): void {
    this.#change(key, 1);
  }

  /** Of exactly what was added. */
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

export function groupOf(bucket: number): number {
  return Math.floor(bucket / FANOUT);
}

import { type DeltaEntry, deltaEntry } from './delta.ts';
import { type Doc, siblingsOf } from './doc.ts';
import type { Entries } from './entries.ts';
import type { Floor } from './floor.ts';
import { isLater, joinEntry } from './join-entry.ts';
import { bucketOfDoc } from './live-digest.ts';
import { keepsSiblings } from './path.ts';
import { covers, type VersionVector } from './version-vector.ts';

/*
 * What replicas bring each other by the buckets of the digest, where version vectors do not tell what one lacks.
 */

export interface Bucket {
  bucket: number;
  entries: readonly DeltaEntry[];
}

/** What a sender, who knows `to`, has: in some buckets all, and in the others what is new since `from`. */
export interface BucketsDelta {
  from: VersionVector;
  to: VersionVector;
  floor: Floor;
  buckets: readonly Bucket[];
  news: readonly DeltaEntry[];
}

/** All that stands in these buckets, removals included. */
export function bucketsOf(entries: Entries, wanted: ReadonlySet<number>): Bucket[] {
  const found = new Map<number, DeltaEntry[]>([...wanted].map((bucket) => [bucket, []]));
  for (const doc of entries.documents.all()) {
    const standing = found.get(bucketOfDoc(doc));
    if (standing === undefined) continue;
    for (const first of doc.leaves()) for (const entry of siblingsOf(first)) standing.push(deltaEntry(entry));
  }
  return [...found].map(([bucket, standing]) => ({ bucket, entries: standing }));
}

/** Of the entries here in the sender's buckets those go that it has known and has no more. */
export function joinBuckets(entries: Entries, { to, buckets, news }: BucketsDelta): void {
  const theirs = new Set(buckets.flatMap((bucket) => bucket.entries.map(dotName)));
  inBuckets(entries, buckets, (doc, leaf) =>
    entries.dropFrom(doc, leaf, (entry) => covers(to, entry) && !theirs.has(dotName(entry))),
  );
  for (const entry of inOrder([...buckets, { entries: news }])) joinEntry(entries, entry, to);
}

/** Puts in what a sender has in some buckets and is not here, although it is known here. Nothing is dropped. */
export function mendBuckets(entries: Entries, buckets: readonly Bucket[]): void {
  const own = new Set<string>();
  inBuckets(entries, buckets, (doc, leaf) => {
    for (const entry of siblingsOf(doc.leaf(leaf))) own.add(dotName(entry));
  });
  for (const entry of inOrder(buckets)) {
    if (own.has(dotName(entry)) || entry.counter > entries.counterOf(entry.replica)) continue;
    const first = entries.documents.get(entry.collection, entry.key)?.leaf(entry.leaf);
    if (!keepsSiblings(entry.leaf) && first !== undefined && !isLater(entry, first)) continue;
    entries.insert(entry, keepsSiblings(entry.leaf) ? undefined : first);
  }
}

function inBuckets(entries: Entries, buckets: readonly Bucket[], visit: (doc: Doc, leaf: string) => void): void {
  const wanted = new Set(buckets.map(({ bucket }) => bucket));
  for (const doc of entries.documents.all()) {
    if (!wanted.has(bucketOfDoc(doc))) continue;
    for (const first of [...doc.leaves()]) visit(doc, first.leaf);
  }
}

/** The writes of each replica in their order. */
function inOrder(buckets: readonly Pick<Bucket, 'entries'>[]): DeltaEntry[] {
  return buckets.flatMap(({ entries }) => entries).sort((one, other) => one.counter - other.counter);
}

function dotName({ replica, counter }: { replica: string; counter: number }): string {
  return `${counter} ${replica}`;
}

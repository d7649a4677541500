import { type DeltaEntry, deltaEntry } from './delta.ts';
import type { Entries } from './entries.ts';
import { type Doc, siblingsOf } from './entry.ts';
import type { Floor } from './floor.ts';
import { isLater, joinEntry } from './join-entry.ts';
import { bucketOfDoc } from './live-digest.ts';
import { keepsSiblings } from './path.ts';
import { covers, type VersionVector } from './version-vector.ts';

/* The entries in one bucket of the state's hash tree. Replicas exchange buckets when version vectors cannot show what is missing. */

export interface Bucket {
  bucket: number;
  entries: readonly DeltaEntry[];
}

/**
 * Anti-entropy data from a sender at version `to`: the full content of some hash buckets, and for the others the entries since
 * `from`.
 */
export interface BucketsDelta {
  from: VersionVector;
  to: VersionVector;
  floor: Floor;
  buckets: readonly Bucket[];
  news: readonly DeltaEntry[];
}

/** All entries in these buckets, including tombstones. */
export function bucketsOf(entries: Entries, wanted: ReadonlySet<number>): Bucket[] {
  const found = new Map<number, DeltaEntry[]>([...wanted].map((bucket) => [bucket, []]));
  for (const doc of entries.documents.all()) {
    const standing = found.get(bucketOfDoc(doc));
    if (standing === undefined) continue;
    for (const first of doc.leaves()) for (const entry of siblingsOf(first)) standing.push(deltaEntry(entry));
  }
  return [...found].map(([bucket, standing]) => ({ bucket, entries: standing }));
}

/** Merges the sender's hash buckets. A local entry in them is dropped if the sender has seen it but no longer has it. */
export function joinBuckets(entries: Entries, { to, buckets, news }: BucketsDelta): void {
  const theirs = new Set(buckets.flatMap((bucket) => bucket.entries.map(dotName)));
  inBuckets(entries, buckets, (doc, leaf) =>
    entries.dropFrom(doc, leaf, (entry) => covers(to, entry) && !theirs.has(dotName(entry))),
  );
  for (const entry of inOrder([...buckets, { entries: news }])) joinEntry(entries, entry, to);
}

/** Restores the sender's entries that are missing here although our version vector says we have seen them. Drops nothing. */
export function repairBuckets(entries: Entries, buckets: readonly Bucket[]): void {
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

/** Sorts by counter, so that each replica's writes are in order. */
function inOrder(buckets: readonly Pick<Bucket, 'entries'>[]): DeltaEntry[] {
  return buckets.flatMap(({ entries }) => entries).sort((one, other) => one.counter - other.counter);
}

function dotName({ replica, counter }: { replica: string; counter: number }): string {
  return `${counter} ${replica}`;
}

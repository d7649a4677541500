import { type Bucket, type BucketsDelta, bucketsOf, joinBuckets, repairBuckets } from './buckets.ts';
import { type Delta, type DeltaEntry, deltaEntry } from './delta.ts';
import { type ChangeListener, Entries } from './entries.ts';
import type { Doc } from './entry.ts';
import { Entry, type History } from './entry.ts';
import { type Floor, isAbove, joinFloors, NO_FLOOR, type Rank } from './floor.ts';
import { isLater, joinEntry } from './join-entry.ts';
import { bucketOfDoc, type LiveDigest } from './live-digest.ts';
import { keepsSiblings, type Place, type StateValue } from './path.ts';
import { areDisjoint, covers, dominates, meetVectors, type ReplicaId, type VersionVector } from './version-vector.ts';

/*
 * One replica's CRDT state: entries indexed by place and by writing replica.
 *
 * Causality is tracked for the whole state, not per value (Gonçalves, Almeida, Baquero, Fonte 2017, "DottedDB: anti-entropy
 * without Merkle trees, deletes without tombstones"). One version vector records the known writes, and an entry carries only its
 * dot. A known dot without an entry was overwritten. So a peer lacks exactly the entries whose dots it does not know, and no
 * delta log is needed.
 *
 * A join works leaf by leaf (Almeida et al. 2018, figure 3). Local entries survive if the sender has them too or has never seen
 * them, and the sender's unseen entries are added. At a last-writer leaf, only the greatest (epoch, timestamp, replica) survives.
 * The two rules never conflict, because a write outranks what it overwrites: by timestamp or, if a wrong clock left one too far
 * in the future, by epoch.
 */

/** Resolution of the hybrid logical clock. */
const STAMP_TICK_MS = 1 / 1_024;

export interface StateOptions {
  replica: ReplicaId;
  /** Returns a hybrid logical clock timestamp above all that the node has issued or received. */
  stampMs: () => number;
  /** The greatest timestamp that peers would accept now. Default: no limit. */
  acceptedMsMax?: () => number;
}

export class State {
  /** Summary of the tombstones pruned here. A peer that has seen all or none of these writes can sync by delta; others need a repair. */
  #floor = NO_FLOOR;
  readonly #stampMs: () => number;
  readonly #acceptedMsMax: () => number;
  readonly #entries = new Entries();
  #own: History;

  constructor({ replica, stampMs, acceptedMsMax = () => Number.POSITIVE_INFINITY }: StateOptions) {
    this.#stampMs = stampMs;
    this.#acceptedMsMax = acceptedMsMax;
    this.#own = this.#entries.history(replica);
  }

  get replica(): ReplicaId {
    return this.#own.replica;
  }

  get digest(): LiveDigest {
    return this.#entries.digest;
  }

  get sizes(): { docs: number; entries: number; removals: number } {
    const { documents, size, removals } = this.#entries;
    return { docs: documents.size, entries: size, removals: removals.size };
  }

  /** A copy of the version vector. */
  vector(): Map<ReplicaId, number> {
    return this.#entries.vector();
  }

  /** How many writes of a replica are known. */
  counterOf(replica: ReplicaId): number {
    return this.#entries.counterOf(replica);
  }

  /** The greatest timestamp seen in a last-writer-wins register. Other CRDT types are not ordered by timestamp. */
  get newestMs(): number {
    return this.#entries.newestMs;
  }

  get floor(): Floor {
    return this.#floor;
  }

  /**
   * Switches to a new replica id, after this replica lost writes above `counter` that peers have. Its newer writes, which reused
   * those counters, are reissued under the new id, so that the lost writes can be received again.
   */
  rename(replica: ReplicaId, counter: number): void {
    const forgetful = this.#own;
    this.#own = this.#entries.history(replica);
    for (const entry of forgetful.since(counter)) this.#reissue(entry);
    forgetful.counter = Math.min(forgetful.counter, counter);
    this.#floor = { ...this.#floor, vector: meetVectors([this.#floor.vector, this.vector()]) };
  }

  onChange(listener: ChangeListener): () => void {
    this.#entries.listeners.add(listener);
    return () => this.#entries.listeners.delete(listener);
  }

  doc(collection: string, key: string): Doc | undefined {
    return this.#entries.documents.get(collection, key);
  }

  /** The collection's documents, in arbitrary order. They may be modified during iteration. */
  docs(collection: string): Iterable<Doc> {
    return this.#entries.documents.of(collection);
  }

  collections(): Iterable<string> {
    return this.#entries.documents.collections();
  }

  /** The first value of a document's field; concurrent values follow through `sibling`. */
  leaf({ collection, key, leaf }: Place): Entry | undefined {
    return this.doc(collection, key)?.leaf(leaf);
  }

  /** Replaces all values of a document's field; undefined removes them. Removing from an empty field does nothing. */
  write(place: Place, value: StateValue | undefined): Entry | undefined {
    const { collection, key } = place;
    const known = this.doc(collection, key);
    const first = known?.leaf(place.leaf);
    if (value === undefined && !isThere(first)) return undefined;
    return this.#overwrite(
      known ?? this.#entries.documents.getOrAdd(collection, key),
      first?.leaf ?? this.#entries.documents.name(place.leaf),
      value,
    );
  }

  /**
   * The delta since version `from`. With `only`, it contains just those replicas' writes, and the receiver must already have all
   * the other writes that we have.
   */
  since(from: VersionVector, only?: ReadonlySet<ReplicaId>): Delta {
    const to = this.vector();
    const known = new Map<ReplicaId, number>();
    const entries: DeltaEntry[] = [];
    for (const replica of [...to.keys()].sort()) {
      const counter = to.get(replica) as number;
      // Cap at our own counter: the peer may be ahead of us.
      const begin = only === undefined || only.has(replica) ? Math.min(from.get(replica) ?? 0, counter) : counter;
      if (begin > 0) known.set(replica, begin);
      if (begin === counter) continue;
      for (const entry of this.#entries.history(replica).since(begin)) entries.push(deltaEntry(entry));
    }
    const floor = dominates(known, this.#floor.vector) ? NO_FLOOR : this.#floor;
    return { from: known, to, floor, entries };
  }

  /** Whether deltas suffice for a peer at this version: it has seen every tombstone pruned here, or has nothing that they removed. */
  canSyncByDelta(vector: VersionVector): boolean {
    return dominates(vector, this.#floor.vector) || areDisjoint(vector, this.#floor.vector);
  }

  /**
   * Whether the delta can be merged: we have every write in its `from` version, and neither side has pruned tombstones that the
   * other needs.
   */
  canJoin({ from, to, floor }: Omit<Delta, 'entries'>): boolean {
    if (!this.#entries.knows(from) || !dominates(to, this.#floor.vector)) return false;
    return this.#entries.knows(floor.vector) || areDisjoint(this.vector(), floor.vector);
  }

  /**
   * Replays a delta from our own log; one from the empty vector replaces the whole state. Returns false if an earlier delta is
   * missing.
   */
  replay(delta: Delta): boolean {
    if (!this.#entries.knows(delta.from)) return false;
    if (delta.from.size === 0) {
      this.#entries.clear();
      this.#floor = NO_FLOOR;
    }
    this.#floor = joinFloors(this.#floor, delta.floor);
    this.join({ ...delta, floor: NO_FLOOR });
    return true;
  }

  /** Merges a delta. The caller must first check it with canJoin(). */
  join(delta: Delta): void {
    for (const _ of this.joinInSteps(delta, Number.POSITIVE_INFINITY));
  }

  /**
   * Merges a delta in batches, yielding after each. Until it ends, the state may be causally incomplete, so it should not be read
   * and must not be written or replicated.
   */
  *joinInSteps({ to, floor, entries }: Omit<Delta, 'from'>, entriesPerStep: number): Generator<void> {
    let nth = 0;
    for (const entry of entries) {
      joinEntry(this.#entries, entry, to);
      if (++nth % entriesPerStep === 0) yield;
    }
    this.#advance(to, floor);
  }

  /**
   * Advances the version vector and the summary of pruned tombstones. If we never saw some of those tombstones, our
   * last-writer-wins values that do not outrank them are rewritten: a peer that still has a tombstone may have let it win, which
   * we can no longer detect. Other CRDT types need no rewrite, since their removals affect only observed values. Our writes up to
   * `settled` already match the sender's.
   */
  #advance(to: VersionVector, floor: Floor, settled = 0): void {
    const hasMissed = !this.#entries.knows(floor.vector);
    this.#entries.advance(to);
    this.#floor = joinFloors(this.#floor, floor);
    if (!hasMissed) return;
    const doubtful = this.#own
      .since(settled)
      .filter((entry) => !keepsSiblings(entry.leaf) && !isAbove(entry, this.#floor));
    for (const { doc, leaf, value } of doubtful) this.#overwrite(doc, leaf, value, this.#floor);
  }

  /** All entries in these buckets of the hash tree, including tombstones. */
  buckets(wanted: ReadonlySet<number>): Bucket[] {
    return bucketsOf(this.#entries, wanted);
  }

  /** The entries written since version `from`, except those in these hash buckets; undefined if a needed tombstone was pruned. */
  newsOutside(wanted: ReadonlySet<number>, from: VersionVector): DeltaEntry[] | undefined {
    const { floor, entries } = this.since(from);
    if (floor !== NO_FLOOR) return undefined;
    return entries.filter(({ collection, key }) => !wanted.has(bucketOfDoc(this.doc(collection, key) as Doc)));
  }

  /** Merges the hash buckets that differed in an anti-entropy comparison. All others matched ours at the sender's version `from`. */
  joinBuckets(delta: BucketsDelta): void {
    joinBuckets(this.#entries, delta);
    // Treat tombstones up to `from` as pruned: the bucket hashes exclude tombstones, so we may lack some in the buckets that
    // matched.
    const floor = joinFloors(delta.floor, { ...NO_FLOOR, vector: delta.from });
    this.#advance(delta.to, floor, delta.to.get(this.replica));
  }

  /** Inserts missing entries from a peer that has the same version but different content. */
  repairBuckets(buckets: readonly Bucket[]): void {
    repairBuckets(this.#entries, buckets);
  }

  /** Drops the tombstones covered by `stable`, which every replica has seen. Returns their number. */
  prune(stable: VersionVector): number {
    let pruned = 0;
    let floor: Floor = { ...NO_FLOOR, vector: stable };
    for (const entry of this.#entries.removals) {
      if (!covers(stable, entry)) continue;
      this.#entries.dropFrom(entry.doc, entry.leaf, (at) => at === entry);
      if (!keepsSiblings(entry.leaf) && isAbove(entry, floor))
        floor = { ...floor, epoch: entry.epoch, stampMs: entry.stampMs };
      pruned++;
    }
    if (pruned > 0) this.#floor = joinFloors(this.#floor, floor);
    return pruned;
  }

  /** Loads our own checkpoint into an empty state. */
  restore({ vector, floor, entries }: { vector: VersionVector; floor: Floor; entries: readonly DeltaEntry[] }): void {
    const inOrder = [...entries].sort((one, other) => one.counter - other.counter);
    for (const entry of inOrder) {
      // A register has two entries if a migration has given two fields one name.
      const rival = keepsSiblings(entry.leaf) ? undefined : this.leaf(entry);
      if (rival === undefined || isLater(entry, rival)) this.#entries.insert(entry, rival);
    }
    this.#entries.advance(vector);
    this.#floor = floor;
  }

  /**
   * Rewrites last-writer values with timestamps above stampMs. They come from a wrong clock, and peers would reject them. Returns
   * their number.
   */
  restampAbove(stampMs: number): number {
    if (this.#entries.newestMs <= stampMs) return 0;
    const wrong: Entry[] = [];
    for (const doc of this.#entries.documents.all()) {
      for (const first of doc.leaves()) if (!keepsSiblings(first.leaf) && first.stampMs > stampMs) wrong.push(first);
    }
    this.#entries.newestMs = stampMs;
    for (const { doc, leaf, value } of wrong) this.#overwrite(doc, leaf, value);
    return wrong.length;
  }

  /** Writes the entry again under our current replica id, keeping the field's other concurrent values. */
  #reissue(entry: Entry): void {
    const { doc, leaf, value } = entry;
    if (!keepsSiblings(leaf)) {
      this.#overwrite(doc, leaf, value);
      return;
    }
    this.#entries.insert(deltaEntry(this.#ownEntry(doc, leaf, value, NO_FLOOR)), undefined);
    this.#entries.dropFrom(doc, leaf, (at) => at === entry);
  }

  /**
   * Replaces a field's values with a local write that outranks `least`. For an empty field, `least` defaults to the highest
   * pruned tombstone.
   */
  #overwrite(
    doc: Doc,
    leaf: string,
    value: StateValue | undefined,
    least: Rank = doc.leaf(leaf) === undefined ? this.#floor : NO_FLOOR,
  ): Entry {
    const entry = this.#ownEntry(doc, leaf, value, least);
    this.#entries.overwrite(entry);
    return entry;
  }

  /** Creates a local entry whose epoch and timestamp order it after every value that it overwrites. */
  #ownEntry(doc: Doc, leaf: string, value: StateValue | undefined, least: Rank): Entry {
    let stampMs = this.#stampMs();
    let epoch = 0;
    const riseAbove = (rank: Rank): void => {
      const isAccepted = rank.stampMs < stampMs || rank.stampMs < this.#acceptedMsMax();
      epoch = Math.max(epoch, isAccepted ? rank.epoch : rank.epoch + 1);
      if (isAccepted && rank.stampMs >= stampMs) stampMs = rank.stampMs + STAMP_TICK_MS;
    };
    if (!keepsSiblings(leaf)) riseAbove(least);
    for (let at = doc.leaf(leaf); at !== undefined; at = at.sibling) riseAbove(at);
    return new Entry(doc, leaf, { history: this.#own, counter: ++this.#own.counter }, { epoch, stampMs }, value);
  }
}

export function isThere(first: Entry | undefined): boolean {
  for (let at = first; at !== undefined; at = at.sibling) if (at.value !== undefined) return true;
  return false;
}

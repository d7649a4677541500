import { type Bucket, type BucketsDelta, bucketsOf, joinBuckets, mendBuckets } from './buckets.ts';
import { type Delta, type DeltaEntry, deltaEntry } from './delta.ts';
import type { Doc } from './doc.ts';
import { type ChangeListener, Entries } from './entries.ts';
import { Entry, type History } from './entry.ts';
import { type Floor, isAbove, joinFloors, NO_FLOOR, type Rank } from './floor.ts';
import { joinEntry } from './join-entry.ts';
import { bucketOfDoc, type LiveDigest } from './live-digest.ts';
import { keepsSiblings, type Place, type StateValue } from './path.ts';
import { areDisjoint, covers, dominates, meetVectors, type ReplicaId, type VersionVector } from './version-vector.ts';

/*
 * The state of one replica: entries by place, and by the replica that wrote them.
 *
 * Causality is kept for the whole state and not for each value (Gonçalves, Almeida, Baquero, Fonte 2017, "DottedDB: anti-entropy without
 * Merkle trees, deletes without tombstones"): one version vector says which writes are known, and an entry carries nothing but its dot. A
 * write whose dot is known and whose entry is not there has been overwritten. So what a peer lacks is exactly the entries whose dots it does
 * not know, however often they were overwritten since, and there is no log of deltas that could be too short.
 *
 * A join decides leaf by leaf (Almeida et al. 2018, figure 3): of the entries here, those stay that the sender has too or has never known;
 * of the sender's, those come in that are new here. At a last-writer leaf the greatest (epoch, stamp, replica) of these stays. A write is
 * greater than what it overwrites, so the two rules never contradict each other: its stamp is above theirs, or, where theirs lies beyond
 * belief, left by a clock that was wrong, its epoch is.
 */

/** The least difference between two stamps of a hybrid logical clock. */
const STAMP_TICK_MS = 1 / 1_024;

export interface StateOptions {
  replica: ReplicaId;
  /** A stamp of the node's hybrid logical clock, above all that it has given out or received. */
  stampMs: () => number;
  /** The greatest stamp that others would believe now. Default: any. */
  believedMsMax?: () => number;
}

export class State {
  /** Intervals suffice for a peer that knows all of this, and for one that knows nothing of it. */
  #floor = NO_FLOOR;
  readonly #stampMs: () => number;
  readonly #believedMsMax: () => number;
  readonly #entries = new Entries();
  #own: History;

  constructor({ replica, stampMs, believedMsMax = () => Number.POSITIVE_INFINITY }: StateOptions) {
    this.#stampMs = stampMs;
    this.#believedMsMax = believedMsMax;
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

  /** What is known here. A copy. */
  vector(): Map<ReplicaId, number> {
    return this.#entries.vector();
  }

  /** How many writes of a replica are known. */
  counterOf(replica: ReplicaId): number {
    return this.#entries.counterOf(replica);
  }

  /** The greatest stamp of a last-writer leaf, so far; the others are ordered by none. */
  get newestMs(): number {
    return this.#entries.newestMs;
  }

  get floor(): Floor {
    return this.#floor;
  }

  /**
   * Writes on in another name, since it has forgotten writes after the given one that others know: what it has written since is written
   * anew, and what it forgot can come back.
   */
  rename(replica: ReplicaId, counter: number): void {
    const forgetful = this.#own;
    this.#own = this.#entries.history(replica);
    for (const entry of forgetful.since(counter)) this.#writeAnew(entry);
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

  /** In no order that means anything. Entries may change meanwhile. */
  docs(collection: string): Iterable<Doc> {
    return this.#entries.documents.of(collection);
  }

  collections(): Iterable<string> {
    return this.#entries.documents.collections();
  }

  /** The first entry of a leaf; the others follow by `sibling`. */
  leaf({ collection, key, leaf }: Place): Entry | undefined {
    return this.doc(collection, key)?.leaf(leaf);
  }

  /** Writes a value in place of all that stands there; undefined removes. Nothing happens when there is nothing to remove. */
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
   * What is known here and not at `from`. With `only`, the writes of these replicas; whoever takes it has to know the others' as they are
   * known here.
   */
  since(from: VersionVector, only?: ReadonlySet<ReplicaId>): Delta {
    const to = this.vector();
    const known = new Map<ReplicaId, number>();
    const entries: DeltaEntry[] = [];
    for (const replica of [...to.keys()].sort()) {
      const counter = to.get(replica) as number;
      // What the peer knows beyond this does not matter here.
      const begin = only === undefined || only.has(replica) ? Math.min(from.get(replica) ?? 0, counter) : counter;
      if (begin > 0) known.set(replica, begin);
      if (begin === counter) continue;
      for (const entry of this.#entries.history(replica).since(begin)) entries.push(deltaEntry(entry));
    }
    const floor = dominates(known, this.#floor.vector) ? NO_FLOOR : this.#floor;
    return { from: known, to, floor, entries };
  }

  /** Whether intervals suffice for a peer that knows this: it has heard of every removal that was dropped here, or has nothing that they remove. */
  canTell(vector: VersionVector): boolean {
    return dominates(vector, this.#floor.vector) || areDisjoint(vector, this.#floor.vector);
  }

  /**
   * Whether the delta may be joined: nothing is missing between what is known here and where it begins, and neither side has dropped removals
   * of which the other would have to know.
   */
  canJoin({ from, to, floor }: Omit<Delta, 'entries'>): boolean {
    if (!this.#entries.knows(from) || !dominates(to, this.#floor.vector)) return false;
    return this.#entries.knows(floor.vector) || areDisjoint(this.vector(), floor.vector);
  }

  /** Takes back a delta of the own log, where one from nothing is all that stood then. False when one before it is missing. */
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

  /** Joins a delta that canJoin() has passed. */
  join(delta: Delta): void {
    for (const _ of this.joinInSteps(delta, Number.POSITIVE_INFINITY));
  }

  /**
   * The same, a step at a time. Between two steps some of it stands and its causes may not: nobody should read, and nothing may be written
   * or told on until it has ended.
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
   * Removals up to that floor may be missing here from now on. What was written here without knowing of them, and is not greater than all of
   * them, is written anew: somebody who still has the removal may have held it against the write, and there is nothing left to tell of that.
   * Where values stand side by side a removal takes what it has seen and nothing else. `settled`: own writes up to there stand as they do with
   * the sender.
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

  /** All that stands in these buckets of the digest, removals included. */
  buckets(wanted: ReadonlySet<number>): Bucket[] {
    return bucketsOf(this.#entries, wanted);
  }

  /** What has come to stand outside of these buckets since `from`; undefined when a removal among it was dropped already. */
  newsOutside(wanted: ReadonlySet<number>, from: VersionVector): DeltaEntry[] | undefined {
    const { floor, entries } = this.since(from);
    if (floor !== NO_FLOOR) return undefined;
    return entries.filter(({ collection, key }) => !wanted.has(bucketOfDoc(this.doc(collection, key) as Doc)));
  }

  /** Joins what a sender has whose sums were the same as here in all other buckets, when it knew `from`. */
  joinBuckets(delta: BucketsDelta): void {
    joinBuckets(this.#entries, delta);
    // Removals are not in the sums, so buckets that were the same may lack some here.
    const floor = joinFloors(delta.floor, { ...NO_FLOOR, vector: delta.from });
    this.#advance(delta.to, floor, delta.to.get(this.replica));
  }

  /** Puts in what another has in these buckets, who knows the same and has not the same. */
  mendBuckets(buckets: readonly Bucket[]): void {
    mendBuckets(this.#entries, buckets);
  }

  /** Drops the removals that everybody knows of, since all know that much: nobody has anything left that they remove. */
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

  /** Puts entries of an own checkpoint into an empty state, as they stood. */
  restore({ vector, floor, entries }: { vector: VersionVector; floor: Floor; entries: readonly DeltaEntry[] }): void {
    const inOrder = [...entries].sort((one, other) => one.counter - other.counter);
    for (const entry of inOrder) this.#entries.insert(entry, undefined);
    this.#entries.advance(vector);
    this.#floor = floor;
  }

  /**
   * Writes the values at last-writer leaves anew whose stamps lie above that one: a clock was wrong when they were written, and whose clock
   * is right would not take them. Returns how many.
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

  /** In place of that entry alone: what others have written beside it stays. */
  #writeAnew(entry: Entry): void {
    const { doc, leaf, value } = entry;
    if (!keepsSiblings(leaf)) {
      this.#overwrite(doc, leaf, value);
      return;
    }
    this.#entries.insert(deltaEntry(this.#ownEntry(doc, leaf, value, NO_FLOOR)), undefined);
    this.#entries.dropFrom(doc, leaf, (at) => at === entry);
  }

  /** `least`: of a removal that may have stood there; what stands now is above it already. */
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

  /** Greater than all that it overwrites. */
  #ownEntry(doc: Doc, leaf: string, value: StateValue | undefined, least: Rank): Entry {
    let stampMs = this.#stampMs();
    let epoch = 0;
    const riseAbove = (rank: Rank): void => {
      const isBelieved = rank.stampMs < stampMs || rank.stampMs < this.#believedMsMax();
      epoch = Math.max(epoch, isBelieved ? rank.epoch : rank.epoch + 1);
      if (isBelieved && rank.stampMs >= stampMs) stampMs = rank.stampMs + STAMP_TICK_MS;
    };
    if (!keepsSiblings(leaf)) riseAbove(least);
    for (let at = doc.leaf(leaf); at !== undefined; at = at.sibling) riseAbove(at);
    return new Entry(doc, leaf, { history: this.#own, counter: ++this.#own.counter }, { epoch, stampMs }, value);
  }
}

/** Whether a leaf has a value. */
export function isThere(first: Entry | undefined): boolean {
  for (let at = first; at !== undefined; at = at.sibling) if (at.value !== undefined) return true;
  return false;
}

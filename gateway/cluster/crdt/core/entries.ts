import type { DeltaEntry } from './delta.ts';
import { Documents } from './documents.ts';
import type { Doc } from './entry.ts';
import { Entry, History } from './entry.ts';
import { LiveDigest } from './live-digest.ts';
import { keepsSiblings, type Place } from './path.ts';
import type { ReplicaId, VersionVector } from './version-vector.ts';

/** Called with the location (collection, document, field) of each value changed by a local write or a merge. */
export type ChangeListener = (place: Place) => void;

/** A CRDT state's entries and their indexes, kept consistent: by location, by writing replica, the hash tree, and the tombstones. */
export class Entries {
  readonly digest = new LiveDigest();
  readonly documents = new Documents();
  readonly removals = new Set<Entry>();
  readonly listeners = new Set<ChangeListener>();
  readonly #histories = new Map<ReplicaId, History>();
  size = 0;
  /** The greatest timestamp seen in a last-writer-wins register. Other CRDT types are not ordered by timestamp. */
  newestMs = 0;

  history(replica: ReplicaId): History {
    return this.#histories.getOrInsertComputed(replica, () => new History(replica));
  }

  /** A copy of the version vector. */
  vector(): Map<ReplicaId, number> {
    const vector = new Map<ReplicaId, number>();
    for (const { replica, counter } of this.#histories.values()) if (counter > 0) vector.set(replica, counter);
    return vector;
  }

  counterOf(replica: ReplicaId): number {
    return this.#histories.get(replica)?.counter ?? 0;
  }

  knows(vector: VersionVector): boolean {
    for (const [replica, counter] of vector) if (counter > this.counterOf(replica)) return false;
    return true;
  }

  advance(to: VersionVector): void {
    for (const [replica, counter] of to) {
      const history = this.history(replica);
      if (counter > history.counter) history.counter = counter;
    }
  }

  /** Inserts an entry in place of `replaced`, or else as another concurrent value of its field. */
  insert(incoming: DeltaEntry, replaced: Entry | undefined): void {
    const { collection, key, counter, value } = incoming;
    if (replaced !== undefined) this.#forget(replaced);
    const doc = this.documents.getOrAdd(collection, key);
    const beside = replaced === undefined ? doc.leaf(incoming.leaf) : undefined;
    const leaf = beside?.leaf ?? replaced?.leaf ?? this.documents.name(incoming.leaf);
    const entry = reuse(
      replaced,
      new Entry(doc, leaf, { history: this.history(incoming.replica), counter }, incoming, value),
    );
    entry.sibling = beside;
    doc.setLeaf(leaf, entry);
    this.#note(entry);
    this.#notify(incoming);
  }

  /** Makes the entry the only value of its field, replacing all concurrent ones. */
  overwrite(written: Entry): void {
    const { doc, leaf } = written;
    const first = doc.leaf(leaf);
    for (let at = first; at !== undefined; at = at.sibling) this.#forget(at);
    const entry = reuse(first, written);
    if (entry !== first) doc.setLeaf(leaf, entry);
    this.#note(entry);
    this.#notify({ collection: doc.collection, key: doc.key, leaf });
  }

  /** Drops the matching values of a field, and removes the field and the document if they become empty. */
  dropFrom(doc: Doc, leaf: string, isDropped: (entry: Entry) => boolean): void {
    let first: Entry | undefined;
    let last: Entry | undefined;
    let at = doc.leaf(leaf);
    while (at !== undefined) {
      const next: Entry | undefined = at.sibling;
      if (isDropped(at)) {
        this.#forget(at);
      } else {
        if (last === undefined) first = at;
        else last.sibling = at;
        last = at;
        at.sibling = undefined;
      }
      at = next;
    }
    doc.setLeaf(leaf, first);
    if (doc.size === 0) this.documents.remove(doc);
  }

  /** Drops all entries and resets the version vector. */
  clear(): void {
    for (const doc of [...this.documents.all()]) {
      for (const { leaf } of [...doc.leaves()]) this.dropFrom(doc, leaf, () => true);
    }
    for (const history of this.#histories.values()) history.counter = 0;
  }

  #note(entry: Entry): void {
    entry.history.add(entry);
    this.digest.add(entry);
    if (entry.stampMs > this.newestMs && !keepsSiblings(entry.leaf)) this.newestMs = entry.stampMs;
    this.size++;
    if (entry.value === undefined) this.removals.add(entry);
  }

  #forget(entry: Entry): void {
    entry.history.remove(entry);
    this.digest.remove(entry);
    this.size--;
    if (entry.value === undefined) this.removals.delete(entry);
  }

  #notify(place: Place): void {
    for (const listener of this.listeners) listener(place);
  }
}

/** Reuses the replaced entry's object for a register's new value, since only a full garbage collection would free the old object. */
function reuse(replaced: Entry | undefined, entry: Entry): Entry {
  return replaced === undefined || keepsSiblings(entry.leaf) ? entry : replaced.assign(entry);
}

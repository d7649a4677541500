import type { DeltaEntry } from './delta.ts';
import type { Doc } from './doc.ts';
import { Documents } from './documents.ts';
import { Entry, History } from './entry.ts';
import { LiveDigest } from './live-digest.ts';
import { keepsSiblings, type Place } from './path.ts';
import type { ReplicaId, VersionVector } from './version-vector.ts';

/** Told of each place whose entries have changed, by a write here or by a join. */
export type ChangeListener = (place: Place) => void;

/** The entries of a state by place, by the replica that wrote them, as sums of a hash tree, and the removals among them: always all of these agree. */
export class Entries {
  readonly digest = new LiveDigest();
  readonly documents = new Documents();
  readonly removals = new Set<Entry>();
  readonly listeners = new Set<ChangeListener>();
  readonly #histories = new Map<ReplicaId, History>();
  size = 0;
  /** The greatest stamp of a last-writer leaf, so far; the others are ordered by none. */
  newestMs = 0;

  history(replica: ReplicaId): History {
    let history = this.#histories.get(replica);
    if (history === undefined) {
      history = new History(replica);
      this.#histories.set(replica, history);
    }
    return history;
  }

  /** How many writes of each replica are known. A copy. */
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

  /** All writes up to there are known from now on. */
  advance(to: VersionVector): void {
    for (const [replica, counter] of to) {
      const history = this.history(replica);
      if (counter > history.counter) history.counter = counter;
    }
  }

  /** In place of an entry, or beside those that stand at its leaf. */
  insert(incoming: DeltaEntry, replaced: Entry | undefined): void {
    const { collection, key, counter, value } = incoming;
    if (replaced !== undefined) this.#forget(replaced);
    const doc = this.documents.getOrAdd(collection, key);
    const beside = replaced === undefined ? doc.leaf(incoming.leaf) : undefined;
    const leaf = beside?.leaf ?? replaced?.leaf ?? this.documents.name(incoming.leaf);
    const entry = new Entry(doc, leaf, { history: this.history(incoming.replica), counter }, incoming, value);
    entry.sibling = beside;
    doc.setLeaf(leaf, entry);
    this.#note(entry);
    this.#tell(incoming);
  }

  /** In place of all that stands at its leaf. */
  overwrite(entry: Entry): void {
    const { doc, leaf } = entry;
    for (let at = doc.leaf(leaf); at !== undefined; at = at.sibling) this.#forget(at);
    doc.setLeaf(leaf, entry);
    this.#note(entry);
    this.#tell({ collection: doc.collection, key: doc.key, leaf });
  }

  /** Drops entries of a leaf, the leaf when none is left, and the document when it has no leaf any more. */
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

  /** Nothing stands and nothing is known. */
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

  #tell(place: Place): void {
    for (const listener of this.listeners) listener(place);
  }
}

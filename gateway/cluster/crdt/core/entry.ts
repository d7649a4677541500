import { HLC_COUNTS } from '../../../../core/base/time/index.ts';
import { fnv1a } from '../../../../core/protocol/index.ts';
import type { StateValue } from './path.ts';
import type { ReplicaId } from './version-vector.ts';

/**
 * Fields shared by the entries that one replica wrote within about half an hour, to save memory. Each entry keeps its timestamp as an
 * offset from `stampMs`. Within that time the offset is a small integer, which V8 stores without a heap allocation.
 */
interface Base {
  readonly history: History;
  readonly epoch: number;
  readonly stampMs: number;
}

const ticksSince = (base: Base, stampMs: number): number => ((stampMs - base.stampMs) * HLC_COUNTS) | 0;
const stampAt = (base: Base, ticks: number): number => base.stampMs + ticks / HLC_COUNTS;

/**
 * A value with the id of its write (replica and counter). An undefined value is a tombstone, kept until every replica has seen
 * it. Entries are linked by field and, in write order, by replica. The links are intrusive, since there may be a million entries.
 * A later write to the field may reuse the object, so do not keep one.
 */
export class Entry {
  readonly doc: Doc;
  /** The field's name within the document. Its first character gives the CRDT type (see path.ts). */
  readonly leaf: string;
  counter: number;
  #base: Base;
  #ticks: number;
  value: StateValue | undefined;
  /** The next concurrent value of the same field. */
  sibling: Entry | undefined;
  /** Links in the writing replica's list of current entries. */
  older: Entry | undefined;
  newer: Entry | undefined;

  constructor(
    doc: Doc,
    leaf: string,
    dot: { history: History; counter: number },
    { epoch, stampMs }: { epoch: number; stampMs: number },
    value: StateValue | undefined,
  ) {
    this.doc = doc;
    this.leaf = leaf;
    this.counter = dot.counter;
    this.#base = dot.history.baseFor(epoch, stampMs);
    this.#ticks = ticksSince(this.#base, stampMs);
    this.value = value;
    this.sibling = undefined;
    this.older = undefined;
    this.newer = undefined;
  }

  get replica(): ReplicaId {
    return this.history.replica;
  }

  get history(): History {
    return this.#base.history;
  }

  /** The time of the write, from the hybrid logical clock. */
  get stampMs(): number {
    return stampAt(this.#base, this.#ticks);
  }

  /** Writes are ordered by epoch, then by stampMs. Normally 0; a write raises it to win over a value dated too far in the future. */
  get epoch(): number {
    return this.#base.epoch;
  }

  /** Becomes a copy of a later write to the same field. */
  assign(later: Entry): this {
    this.counter = later.counter;
    this.#base = later.#base;
    this.#ticks = later.#ticks;
    this.value = later.value;
    this.sibling = undefined;
    return this;
  }
}

/**
 * One replica's current entries, in write order, so that the writes that a peer lacks can be listed without a scan. Overwritten
 * entries are removed, so the cost does not grow with the time that the peer was offline.
 */
export class History {
  readonly replica: ReplicaId;
  readonly hash: number;
  /** Counter of the replica's newest known write, even if that was overwritten. */
  counter = 0;
  newest: Entry | undefined;
  /** The Base (shared epoch and reference time) for new entries: one for epoch 0 and one for any other, since writes may alternate. */
  readonly #bases: Base[] = [];

  constructor(replica: ReplicaId) {
    this.replica = replica;
    this.hash = fnv1a(replica);
  }

  /** Returns the cached Base if it has this epoch and `stampMs` can be stored exactly as an integer offset from it, or else a new one. */
  baseFor(epoch: number, stampMs: number): Base {
    const slot = Math.sign(epoch);
    const base = this.#bases[slot];
    if (base?.epoch === epoch && stampAt(base, ticksSince(base, stampMs)) === stampMs) return base;
    this.#bases[slot] = { history: this, epoch, stampMs };
    return this.#bases[slot];
  }

  /** Inserts the entry in order of write counter, usually at the end. */
  add(entry: Entry): void {
    let before = this.newest;
    while (before !== undefined && before.counter > entry.counter) before = before.older;
    const after = before === undefined ? this.#oldest() : before.newer;
    entry.older = before;
    entry.newer = after;
    if (before !== undefined) before.newer = entry;
    if (after === undefined) this.newest = entry;
    else after.older = entry;
  }

  remove(entry: Entry): void {
    const { older, newer } = entry;
    if (older !== undefined) older.newer = newer;
    if (newer === undefined) this.newest = older;
    else newer.older = older;
    entry.older = undefined;
    entry.newer = undefined;
  }

  /** The entries after `counter`, oldest first. */
  since(counter: number): Entry[] {
    const entries: Entry[] = [];
    for (let at = this.newest; at !== undefined && at.counter > counter; at = at.older) entries.push(at);
    return entries.reverse();
  }

  #oldest(): Entry | undefined {
    let oldest = this.newest;
    while (oldest?.older !== undefined) oldest = oldest.older;
    return oldest;
  }
}

/** Up to this many leaves (fields) in a document, a linear search is faster than a Map. */
const LIST_MAX = 16;

/** A CRDT document: its leaves (fields) by name, each pointing to the first of its concurrent values. */
export class Doc {
  readonly collection: string;
  readonly key: string;
  /** Hash of collection and key, cached because every change needs it. */
  readonly hash: number;
  #leaves: Entry[] | Map<string, Entry> = [];

  constructor(collection: string, key: string) {
    this.collection = collection;
    this.key = key;
    this.hash = hashOfDoc(collection, key);
  }

  get size(): number {
    return Array.isArray(this.#leaves) ? this.#leaves.length : this.#leaves.size;
  }

  /** The first value of the named field; concurrent values follow through `sibling`. */
  leaf(name: string): Entry | undefined {
    const list = this.#leaves;
    if (!Array.isArray(list)) return list.get(name);
    for (let i = 0; i < list.length; i++) if ((list[i] as Entry).leaf === name) return list[i];
    return undefined;
  }

  /** The first value of each of the document's fields. */
  leaves(): Iterable<Entry> {
    return Array.isArray(this.#leaves) ? this.#leaves : this.#leaves.values();
  }

  setLeaf(name: string, first: Entry | undefined): void {
    const list = this.#leaves;
    if (!Array.isArray(list)) {
      if (first === undefined) list.delete(name);
      else list.set(name, first);
      return;
    }
    const at = list.findIndex(({ leaf }) => leaf === name);
    if (first === undefined) {
      if (at >= 0) list.splice(at, 1);
    } else if (at >= 0) {
      list[at] = first;
    } else {
      // Copies the array to its exact size, since `push` would make V8 reserve 16 more elements in each document.
      const longer = list.toSpliced(list.length, 0, first);
      this.#leaves = list.length < LIST_MAX ? longer : new Map(longer.map((entry) => [entry.leaf, entry]));
    }
  }
}

function hashOfDoc(collection: string, key: string): number {
  return fnv1a(key) ^ fnv1a(collection);
}

export function* siblingsOf(first: Entry | undefined): Generator<Entry> {
  for (let at = first; at !== undefined; at = at.sibling) yield at;
}

import { fnv1a } from '../../../../core/protocol/index.ts';
import type { Entry } from './entry.ts';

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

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
  #list: Entry[] | undefined = [];
  #map: Map<string, Entry> | undefined;

  constructor(collection: string, key: string) {
    this.collection = collection;
    this.key = key;
    this.hash = hashOfDoc(collection, key);
  }

  get size(): number {
    return this.#list?.length ?? this.#map?.size ?? 0;
  }

  /** The first value of the named field; concurrent values follow through `sibling`. */
  leaf(name: string): Entry | undefined {
    const list = this.#list;
    if (list === undefined) return this.#map?.get(name);
    for (let i = 0; i < list.length; i++) if ((list[i] as Entry).leaf === name) return list[i];
    return undefined;
  }

  /** The first value of each of the document's fields. */
  leaves(): Iterable<Entry> {
    return this.#list ?? (this.#map as Map<string, Entry>).values();
  }

  setLeaf(name: string, first: Entry | undefined): void {
    const list = this.#list;
    if (list === undefined) {
      if (first === undefined) this.#map?.delete(name);
      else this.#map?.set(name, first);
      return;
    }
    const at = list.findIndex(({ leaf }) => leaf === name);
    if (first === undefined) {
      if (at >= 0) list.splice(at, 1);
    } else if (at >= 0) {
      list[at] = first;
    } else {
      // `push` would reserve 16 more elements in each document.
      this.#list = list.toSpliced(list.length, 0, first);
      if (list.length >= LIST_MAX) this.#grow(this.#list);
    }
  }

  #grow(list: Entry[]): void {
    this.#map = new Map(list.map((entry) => [entry.leaf, entry]));
    this.#list = undefined;
  }
}

function hashOfDoc(collection: string, key: string): number {
  return fnv1a(key) ^ fnv1a(collection);
}

export function* siblingsOf(first: Entry | undefined): Generator<Entry> {
  for (let at = first; at !== undefined; at = at.sibling) yield at;
}

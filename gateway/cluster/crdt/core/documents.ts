import { Doc } from './entry.ts';

/** Maximum number of interned field and collection names; further names are not interned. */
const SHARED_NAMES_MAX = 65_536;

export class Documents {
  readonly #collections = new Map<string, Map<string, Doc>>();
  /** Interned field and collection names, shared by up to a million entries. */
  readonly #names = new Map<string, string>();
  #size = 0;

  get size(): number {
    return this.#size;
  }

  get(collection: string, key: string): Doc | undefined {
    return this.#collections.get(collection)?.get(key);
  }

  getOrAdd(collection: string, key: string): Doc {
    const docs = this.#collections.getOrInsertComputed(collection, () => new Map());
    let doc = docs.get(key);
    if (doc === undefined) {
      doc = new Doc(this.name(collection), key);
      docs.set(key, doc);
      this.#size++;
    }
    return doc;
  }

  remove(doc: Doc): void {
    const docs = this.#collections.get(doc.collection);
    if (docs?.get(doc.key) !== doc) return;
    docs.delete(doc.key);
    this.#size--;
    if (docs.size === 0) this.#collections.delete(doc.collection);
  }

  collections(): Iterable<string> {
    return this.#collections.keys();
  }

  of(collection: string): Iterable<Doc> {
    return this.#collections.get(collection)?.values() ?? [];
  }

  *all(): Generator<Doc> {
    for (const docs of this.#collections.values()) yield* docs.values();
  }

  name(name: string): string {
    const known = this.#names.get(name);
    if (known === undefined && this.#names.size < SHARED_NAMES_MAX) this.#names.set(name, name);
    return known ?? name;
  }
}

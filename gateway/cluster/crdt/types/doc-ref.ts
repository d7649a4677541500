import type { Entry } from '../core/entry.ts';
import { type LeafKind, leafName, type Place, pathOf, SEPARATOR, type StateValue } from '../core/path.ts';
import type { ReplicaId } from '../core/version-vector.ts';

export interface StateAccess {
  readonly replica: ReplicaId;
  leaf(place: Place): Entry | undefined;
  write(place: Place, value: StateValue | undefined): unknown;
  doc(collection: string, key: string): { leaves(): Iterable<Entry> } | undefined;
}

/** A reference to a document, or a path within one, under which a CRDT type stores its fields. */
export class DocRef {
  readonly state: StateAccess;
  readonly collection: string;
  readonly key: string;
  readonly path: readonly string[];

  constructor(state: StateAccess, collection: string, key: string, path: readonly string[] = []) {
    this.state = state;
    this.collection = collection;
    this.key = key;
    this.path = path;
  }

  at(...segments: string[]): DocRef {
    return new DocRef(this.state, this.collection, this.key, [...this.path, ...segments]);
  }

  first(kind: LeafKind, ...segments: string[]): Entry | undefined {
    return this.state.leaf(this.#place(kind, segments));
  }

  write(kind: LeafKind, segments: readonly string[], value: StateValue | undefined): void {
    this.state.write(this.#place(kind, segments), value);
  }

  /** Yields the fields below this path, optionally of one CRDT type only, each with the rest of its path. */
  *below(kind?: LeafKind): Generator<{ first: Entry; rest: string[] }> {
    const depth = this.path.length;
    const prefix = this.path.join(SEPARATOR);
    for (const first of this.state.doc(this.collection, this.key)?.leaves() ?? []) {
      if (kind !== undefined && first.leaf[0] !== kind) continue;
      if (depth > 0 && !first.leaf.startsWith(prefix, 1)) continue;
      const path = pathOf(first.leaf);
      if (path.length > depth && this.path.every((segment, i) => segment === path[i])) {
        yield { first, rest: path.slice(depth) };
      }
    }
  }

  /** Removes the observed values under this path; concurrent writes survive. */
  clear(): void {
    const leaves = [...this.below()].map(({ first }) => first.leaf);
    for (const leaf of leaves) this.state.write({ collection: this.collection, key: this.key, leaf }, undefined);
  }

  #place(kind: LeafKind, segments: readonly string[]): Place {
    const { collection, key, path } = this;
    return { collection, key, leaf: leafName(kind, path.length === 0 ? segments : [...path, ...segments]) };
  }
}

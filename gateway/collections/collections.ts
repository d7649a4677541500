import { Collection } from './collection.ts';
import type { CollectionDeps, Declaration, NameChange, Ref } from './declaration.ts';
import { followName, type Release, refsOf, releaseName } from './names.ts';

export interface Use {
  declaration: Declaration;
  id: string;
  /** The whole record, which may hold secrets. */
  record: unknown;
  refs: Ref[];
}

/** A site's collections of user-defined records, such as alert rules, in the KV store. */
export class Collections {
  readonly deps: CollectionDeps;
  readonly #byPrefix = new Map<string, Collection>();

  constructor(declarations: readonly Declaration[], deps: CollectionDeps) {
    this.deps = deps;
    for (const declaration of declarations) this.add(new Collection(declaration, deps));
  }

  get all(): Collection[] {
    return [...this.#byPrefix.values()];
  }

  /**
   * Registers a collection, replacing any with the same prefix. A running feature uses this to install hooks (`moved`, `onCommit`) that
   * need the feature's state.
   */
  add<T>(collection: Collection<T>): Collection<T> {
    this.#byPrefix.set(collection.declaration.prefix, collection as Collection);
    return collection;
  }

  of<T>(declaration: Declaration<T>): Collection<T> {
    return (
      (this.#byPrefix.get(declaration.prefix) as Collection<T>) ?? this.add(new Collection(declaration, this.deps))
    );
  }

  /**
   * Every record that refers to a site, device, metric, location or contact. Records keyed by a device, such as labels, are omitted: they
   * describe the device rather than depend on it.
   */
  async uses(): Promise<Use[]> {
    const naming = this.all.filter(({ declaration }) => declaration.refs && !declaration.isKeyedByDevice);
    const found = naming.map(async (collection) => {
      const [{ declaration }, { records }] = [collection, await collection.read()];
      return [...records].map(([id, record]) => ({ declaration, id, record, refs: refsOf(declaration, record, id) }));
    });
    return (await Promise.all(found)).flat().filter(({ refs }) => refs.length > 0);
  }

  /** Applies the rename or merge of a device or location to each collection that `only` selects, in order. Call it again if it rejects. */
  async move(change: NameChange, only = ({ grantsAccess }: Declaration): unknown => !grantsAccess): Promise<void> {
    for (const collection of this.all) if (only(collection.declaration)) await followName(collection, change);
  }

  async release(device: string, event: Release): Promise<void> {
    await Promise.all(this.all.map((collection) => releaseName(collection, device, event)));
  }
}

/** What earlier messages declared and later ones rely on, such as units and Sparkplug aliases. Values are JSON. */
export interface DeclarationStore {
  get(scope: string, name: string): unknown;
  /** Undefined deletes. Throws a LatticeError at a limit. */
  set(scope: string, name: string, value: unknown): void;
}

/** The declarations of one account, convention and shard key. */
export class Declarations {
  readonly #store: DeclarationStore;
  readonly #scope: string;

  constructor(store: DeclarationStore, scope: string) {
    this.#store = store;
    this.#scope = scope;
  }

  get<T>(name: string): T | undefined {
    return this.#store.get(this.#scope, name) as T | undefined;
  }

  set(name: string, value: unknown): void {
    this.#store.set(this.#scope, name, value);
  }
}

const VOLATILE_ENTRIES_MAX = 10_000;

/** Evicts the oldest entry at its limit. */
export function volatileStore(): DeclarationStore {
  const entries = new Map<string, unknown>();
  return {
    get: (scope, name) => entries.get(`${scope}\0${name}`),
    set(scope, name, value) {
      entries.set(`${scope}\0${name}`, value);
      if (entries.size > VOLATILE_ENTRIES_MAX) entries.delete(entries.keys().next().value as string);
    },
  };
}

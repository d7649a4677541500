/** A full cache is cleared after it has ignored `SKIPPED_FACTOR * sizeMax` attempts to add a key. */
const SKIPPED_FACTOR = 8;

/**
 * A map of limited size, for results that can be recomputed. When full, it ignores new keys for a while and only then clears itself.
 * Clearing at once would make every lookup miss when more keys than fit are used in rotation.
 */
export class Cache<K, V> extends Map<K, V> {
  readonly #sizeMax: number;
  #skipped = 0;

  constructor(sizeMax: number) {
    super();
    this.#sizeMax = sizeMax;
  }

  override set(key: K, value: V): this {
    if (this.size < this.#sizeMax || this.has(key)) return super.set(key, value);
    if (++this.#skipped % (SKIPPED_FACTOR * this.#sizeMax) === 0) this.clear();
    return this;
  }

  // Map's own methods would insert without calling `set`, and so ignore the limit.
  override getOrInsertComputed(key: K, create: (key: K) => V): V {
    const known = this.get(key);
    if (known !== undefined || this.has(key)) return known as V;
    const value = create(key);
    this.set(key, value);
    return value;
  }

  override getOrInsert(key: K, value: V): V {
    return this.getOrInsertComputed(key, () => value);
  }
}

const INTERNED_CHARS_MAX = 2_048;
const values = new Cache<string, unknown>(1_000);
/** The most recently interned arrays, which are compared directly to avoid building a key. */
const recent: unknown[][] = [];
const RECENT_MAX = 8;

/** Returns a cached value with the same JSON if there is one, or else `value`, so that equal values share memory. Never mutate either. */
export function interned<T extends object>(value: T): T {
  if (Array.isArray(value))
    for (const list of recent)
      if (list.length === value.length && list.every((item, at) => item === value[at])) return list as T;
  const key = JSON.stringify(value);
  const known = values.get(key) as T | undefined;
  if (known === undefined && key.length <= INTERNED_CHARS_MAX) values.set(key, value);
  if (Array.isArray(known) && recent.unshift(known) > RECENT_MAX) recent.pop();
  return known ?? value;
}

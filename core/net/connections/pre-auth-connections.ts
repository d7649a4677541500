/**
 * Limits the number of unauthenticated connections. When full, it evicts the oldest connection from the address that has the
 * most, so a client that opens idle connections displaces only its own.
 */
export class PreAuthConnections<K, T> {
  readonly #countMax: number;
  /** Oldest first. */
  readonly #members = new Map<K, { unauthenticated: T; address: string }>();

  constructor(countMax: number) {
    this.#countMax = countMax;
  }

  /** Returns the evicted connection, if any. */
  add(key: K, unauthenticated: T, address: string): T | undefined {
    const evicted = this.#members.size < this.#countMax ? undefined : this.#evict();
    this.#members.set(key, { unauthenticated, address });
    return evicted;
  }

  delete(key: K): void {
    this.#members.delete(key);
  }

  all(): T[] {
    return [...this.#members.values()].map(({ unauthenticated }) => unauthenticated);
  }

  #evict(): T | undefined {
    const counts = new Map<string, number>();
    for (const { address } of this.#members.values()) counts.set(address, (counts.get(address) ?? 0) + 1);
    const most = Math.max(...counts.values());
    for (const [key, { unauthenticated, address }] of this.#members) {
      if (counts.get(address) !== most) continue;
      this.#members.delete(key);
      return unauthenticated;
    }
    return undefined;
  }
}

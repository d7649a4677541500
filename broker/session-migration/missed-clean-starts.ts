/** Limit on the client ids per broker. The oldest is forgotten first. */
const KEYS_MAX = 65_536;
/** A broker that was still reachable this long after a clean start has received its claim. */
const RECEIVED_MS = 10_000;

/**
 * The clean starts on this broker that others have missed, so that they can discard their sessions when they return. No clocks are
 * compared, since a wrong one would delete a session in use.
 */
export class MissedCleanStarts {
  /** By broker and session key: the monotonic time of the clean start. */
  readonly #missed = new Map<string, Map<string, number>>();

  note(key: string, brokers: readonly string[], nowMs: number): void {
    for (const broker of brokers) {
      const keys = this.#missed.getOrInsertComputed(broker, () => new Map<string, number>());
      keys.set(key, nowMs);
      if (keys.size > KEYS_MAX) keys.delete(keys.keys().next().value as string);
    }
  }

  /** Call when the client has connected to that broker since. */
  forget(key: string, broker: string): void {
    this.#missed.get(broker)?.delete(key);
  }

  /** Call when a broker becomes unreachable. */
  left(broker: string, nowMs: number): void {
    const keys = this.#missed.get(broker);
    for (const [key, atMs] of keys ?? []) if (nowMs - atMs > RECEIVED_MS) keys?.delete(key);
  }

  /** Returns and forgets the session keys that a broker has missed. */
  take(broker: string): string[] {
    const keys = [...(this.#missed.get(broker)?.keys() ?? [])];
    this.#missed.delete(broker);
    return keys;
  }
}

import { precedence, type Update } from './claim.ts';

interface Entry {
  update: Update;
  bytes: number;
  transmits: number;
}

/**
 * Updates waiting to be gossiped: least often sent first, then newest first (SWIM, section 4.1). An overridden update is dropped,
 * but suspicions of the same incarnation from different members are all kept.
 */
export class GossipQueue {
  readonly #updatesMax: number;
  /** Queued updates, indexed by how often they have been sent; newest last within each set. */
  readonly #byTransmits: Set<Entry>[] = [];
  readonly #byName = new Map<string, Set<Entry>>();
  #size = 0;
  #dropped = 0;

  constructor(updatesMax: number) {
    this.#updatesMax = updatesMax;
  }

  get size(): number {
    return this.#size;
  }

  get dropped(): number {
    return this.#dropped;
  }

  /** Queues an update for gossip, replacing any that it overrides. `bytes` is its encoded size. */
  put(update: Update, bytes: number): void {
    for (const entry of this.#byName.get(update.name) ?? []) {
      const order = precedence(update, entry.update);
      if (order < 0) return;
      const isSame = order === 0 && (update.state !== 'suspect' || update.by === entry.update.by);
      if (order > 0 || isSame) this.#remove(entry);
    }
    this.#insert({ update, bytes, transmits: 0 });
    if (this.#size > this.#updatesMax) this.#dropOne();
  }

  /** Picks the updates for one message and counts them as sent. An update is removed after `limit` transmissions. */
  take(bytesMax: number, limit: number): Update[] {
    const taken: Entry[] = [];
    let left = bytesMax;
    for (const bucket of this.#byTransmits) {
      if (bucket.size === 0) continue;
      for (const entry of [...bucket].reverse()) {
        if (entry.bytes > left) continue;
        left -= entry.bytes;
        taken.push(entry);
      }
    }
    // Requeue the chosen updates oldest first, so that they keep their relative order.
    for (const entry of taken.toReversed()) {
      this.#remove(entry);
      entry.transmits += 1;
      if (entry.transmits < limit) this.#insert(entry);
    }
    return taken.map(({ update }) => update);
  }

  forget(name: string): void {
    for (const entry of this.#byName.get(name) ?? []) this.#remove(entry);
  }

  #insert(entry: Entry): void {
    const { transmits, update } = entry;
    while (this.#byTransmits.length <= transmits) this.#byTransmits.push(new Set());
    this.#byTransmits[transmits]?.add(entry);
    const ofName = this.#byName.get(update.name);
    if (ofName === undefined) this.#byName.set(update.name, new Set([entry]));
    else ofName.add(entry);
    this.#size += 1;
  }

  #remove(entry: Entry): void {
    this.#byTransmits[entry.transmits]?.delete(entry);
    const ofName = this.#byName.get(entry.update.name);
    ofName?.delete(entry);
    if (ofName?.size === 0) this.#byName.delete(entry.update.name);
    this.#size -= 1;
  }

  /** Drops the oldest of the most often sent updates. */
  #dropOne(): void {
    for (const bucket of this.#byTransmits.toReversed()) {
      const [oldest] = bucket;
      if (oldest === undefined) continue;
      this.#remove(oldest);
      this.#dropped += 1;
      return;
    }
  }
}

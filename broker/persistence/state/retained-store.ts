import { parseMeshTopic, SHARD_COUNT, shardOfTopic } from '../../../core/protocol/index.ts';
import { isExpired, type MessageProperties } from '../../properties/index.ts';
import { FilterTree } from '../../topic-filters/index.ts';
import { Deque } from './deque.ts';
import type { Message, Qos } from './message.ts';

/** A retained message with the stamp that decides between two. An empty payload is a tombstone. */
export interface Retained {
  topic: string;
  payload: Buffer;
  qos: Qos;
  stampMs: number;
  stampBroker: string;
  /** The session of the bridge through which it came in, which is not told of it. */
  via?: string | undefined;
  properties?: MessageProperties | undefined;
  /** The session key of a local publisher, for No Local. */
  publisher?: string | undefined;
}

/** The message that a new subscription receives. */
export function retainedMessage(
  { topic, payload, qos, properties }: Retained,
  position: number,
  filter: string,
): Message {
  return { position, topic, payload, qos, retain: true, properties, marks: { filter } };
}

/** Told of each entry, tombstones included, that has left and that has come. */
export type RetainedListener = (gone: Retained | undefined, come: Retained | undefined) => void;

/** Stamps above aboveMs, up to fromMs, are not to be believed; fromMs was in truth toMs. */
export interface StampsPutBack {
  aboveMs: number;
  fromMs: number;
  toMs: number;
}

export interface RetainedBounds {
  messagesMax: number;
  /** The sum of `chargedBytes`. Default: unlimited. */
  bytesMax?: number;
  tombstonesMax: number;
}

type Content = Pick<Retained, 'topic' | 'properties'> & { payload: Uint8Array };

/** A minimum charge covers the bookkeeping, and lets `offline` replace `online` in a full store. */
const MESSAGE_BYTES_MIN = 1_024;
/** Each topic level is a node of the index, so a topic of slashes costs far more than its length. */
const LEVEL_BYTES = 256;
const LEVELS_FREE = 8;
/** Beyond the byte limit, for health reports and lock-outs: an operator needs them most when a device has filled the store. */
const RESERVE_BYTES = 4 * 1_024 * 1_024;

/** What a message counts towards the byte limit; 0 for a tombstone. */
function chargedBytes({ topic, payload, properties }: Content): number {
  if (payload.length === 0) return 0;
  let levels = 1;
  for (let at = topic.indexOf('/'); at >= 0; at = topic.indexOf('/', at + 1)) levels++;
  const contentBytes = Buffer.byteLength(topic) + payload.length + (properties?.encoded.length ?? 0);
  return Math.max(MESSAGE_BYTES_MIN, contentBytes) + LEVEL_BYTES * Math.max(0, levels - LEVELS_FREE);
}

/**
 * Retained messages: a last-writer-wins map by (stampMs, stampBroker), so merging in any order, any number of times,
 * comes to the same. Deletions are kept as tombstones, bounded by count and age, so that a peer which missed one does not
 * bring the message back.
 */
export class RetainedStore {
  readonly #bounds: RetainedBounds;
  readonly #entries = new Map<string, Retained>();
  /** By shard, since gateways ask for one shard after the other; the last has what is in none. */
  readonly #live = Array.from({ length: SHARD_COUNT + 1 }, () => new FilterTree<Retained>());
  readonly #tombstones = new Deque<Retained>();
  /** Recovery sets it to the limit under which the journal was written, so that a replay repeats the same decisions. */
  bytesMax: number;
  #bytes = 0;
  #liveCount = 0;
  #refused = 0;
  #latestStampMs = 0;
  /** Tombstones with an earlier stamp were forgotten for their age. */
  #forgottenBeforeMs = Number.NEGATIVE_INFINITY;
  readonly #listeners = new Set<RetainedListener>();

  constructor(bounds: RetainedBounds) {
    this.#bounds = bounds;
    this.bytesMax = bounds.bytesMax ?? Number.POSITIVE_INFINITY;
  }

  /** Messages that a subscriber would get; tombstones left out. */
  get size(): number {
    return this.#liveCount;
  }

  /** What counts towards `bytesMax`. */
  get bytes(): number {
    return this.#bytes;
  }

  get tombstones(): number {
    return this.#entries.size - this.#liveCount;
  }

  /** How many were not retained, since the bound was reached. */
  get refused(): number {
    return this.#refused;
  }

  /** The greatest stamp that was merged, 0 before the first. */
  get latestStampMs(): number {
    return this.#latestStampMs;
  }

  /** Returns what ends it. */
  onChange(listener: RetainedListener): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  has(topic: string): boolean {
    return this.#bytesAt(topic) > 0;
  }

  /** Whether an entry would win over what is there. */
  wins(entry: Pick<Retained, 'topic' | 'stampMs' | 'stampBroker'>): boolean {
    const present = this.#entries.get(entry.topic);
    if (present === undefined) return true;
    return entry.stampMs !== present.stampMs
      ? entry.stampMs > present.stampMs
      : entry.stampBroker > present.stampBroker;
  }

  /** Whether the limits leave room for an entry. There is always room to delete or shrink a message. */
  hasRoomFor(entry: Content): boolean {
    const { topic } = entry;
    // A client that fills the store must not block its own revocation.
    if (topic.startsWith('lattice/v1/')) return true;
    const presentBytes = this.#bytesAt(topic);
    const growth = chargedBytes(entry) - presentBytes;
    if (growth <= 0) return true;
    if (presentBytes === 0 && this.#liveCount >= this.#bounds.messagesMax) return false;
    const excess = this.#bytes + growth - this.bytesMax;
    if (excess <= 0) return true;
    const kind = parseMeshTopic(topic)?.kind;
    return excess <= RESERVE_BYTES && (kind === 'health' || kind === 'access');
  }

  #bytesAt(topic: string): number {
    const present = this.#entries.get(topic);
    return present === undefined ? 0 : chargedBytes(present);
  }

  /** Merges an entry of a checkpoint. It was accepted once, so the byte limit does not apply. */
  restore(entry: Retained): void {
    const { bytesMax } = this;
    this.bytesMax = Number.POSITIVE_INFINITY;
    this.merge(entry);
    this.bytesMax = bytesMax;
  }

  /**
   * Whether an entry is a tombstone that was forgotten here, or would be at once, and that deletes nothing here. Two brokers that took such
   * ones from each other would keep them for ever, and tell their subscribers each time.
   */
  isForgotten({ topic, payload, stampMs }: { topic: string; payload: Uint8Array; stampMs: number }): boolean {
    if (payload.length > 0 || this.#entries.has(topic)) return false;
    if (stampMs < this.#forgottenBeforeMs) return true;
    const isFull = this.#tombstones.size >= this.#bounds.tombstonesMax;
    return isFull && stampMs <= (this.#tombstones.peek()?.stampMs ?? Number.POSITIVE_INFINITY);
  }

  /** Keeps the entry if it wins; says whether it did. */
  merge(entry: Retained): boolean {
    this.#latestStampMs = Math.max(this.#latestStampMs, entry.stampMs);
    return this.wins(entry) && this.#put(entry);
  }

  /** Replaces expired messages by tombstones with the same timestamp, so that the digests of brokers stay equal. */
  expire(nowMs: number): void {
    for (const { topic, qos, stampMs, stampBroker, properties } of this.#entries.values()) {
      if (isExpired(properties, nowMs)) this.#put({ topic, payload: Buffer.alloc(0), qos, stampMs, stampBroker });
    }
  }

  #put(entry: Retained): boolean {
    const before = this.#entries.get(entry.topic);
    const wasLive = before !== undefined && before.payload.length > 0;
    const isLive = entry.payload.length > 0;
    if (!this.hasRoomFor(entry)) {
      this.#refused += 1;
      return false;
    }
    this.#bytes += chargedBytes(entry) - this.#bytesAt(entry.topic);
    // A view would keep its whole record, or Node's 8 KiB pool, in memory.
    if (entry.payload.buffer.byteLength > 2 * entry.payload.length)
      entry.payload = Buffer.from(new Uint8Array(entry.payload).buffer);
    // Deletions stand in their order, by which a restart finds the oldest.
    if (!isLive) this.#entries.delete(entry.topic);
    this.#entries.set(entry.topic, entry);
    this.#tell(before, entry);
    if (isLive) this.#treeOf(entry.topic).set(entry.topic, entry);
    else if (wasLive) this.#treeOf(entry.topic).delete(entry.topic);
    this.#liveCount += (isLive ? 1 : 0) - (wasLive ? 1 : 0);
    if (!isLive) this.#bury(entry);
    return true;
  }

  /**
   * Moves stamps above aboveMs back, all by as much as brings fromMs to toMs, and makes this broker their writer: a wall clock
   * was wrong until now. So they keep their order and distances, the latest becomes as old as it is, and what others wrote
   * meanwhile lies where it belongs among them.
   */
  putBack({ aboveMs, fromMs, toMs }: StampsPutBack, brokerId: string): void {
    for (const entry of this.#entries.values()) {
      if (entry.stampMs <= aboveMs || entry.stampMs > fromMs) continue;
      const before = { ...entry };
      entry.stampMs -= fromMs - toMs;
      entry.stampBroker = brokerId;
      this.#tell(before, entry);
    }
    if (this.#latestStampMs > aboveMs) this.#latestStampMs = toMs;
  }

  /** Forgets tombstones that are older than the bound. */
  forgetTombstones(olderThanMs: number): void {
    this.#forgottenBeforeMs = olderThanMs;
    for (let oldest = this.#tombstones.peek(); oldest !== undefined; oldest = this.#tombstones.peek()) {
      if (this.#entries.get(oldest.topic) === oldest) {
        if (oldest.stampMs >= olderThanMs) return;
        this.#forget(oldest);
      }
      this.#tombstones.shift();
    }
  }

  *matching(filter: string): Generator<Retained> {
    if (/[+#]/.test(filter)) for (const tree of this.#live) yield* tree.matchedBy(filter);
    else yield* this.#treeOf(filter).matchedBy(filter);
  }

  /** Those of the devices of one shard, 0 to 63. */
  matchingIn(shard: number, filter: string): Generator<Retained> {
    return (this.#live[shard] as FilterTree<Retained>).matchedBy(filter);
  }

  /** All of them, tombstones included. */
  entries(): IterableIterator<Retained> {
    return this.#entries.values();
  }

  #tell(gone: Retained | undefined, come: Retained | undefined): void {
    for (const listener of this.#listeners) listener(gone, come);
  }

  #treeOf(topic: string): FilterTree<Retained> {
    return this.#live[shardOfTopic(topic) ?? SHARD_COUNT] as FilterTree<Retained>;
  }

  #bury(tombstone: Retained): void {
    this.#tombstones.push(tombstone);
    // The line also holds tombstones that a later message replaced, so it is bounded by itself.
    while (this.#tombstones.size > this.#bounds.tombstonesMax) {
      const oldest = this.#tombstones.shift();
      if (oldest !== undefined && this.#entries.get(oldest.topic) === oldest) this.#forget(oldest);
    }
  }

  #forget(tombstone: Retained): void {
    this.#entries.delete(tombstone.topic);
    this.#tell(tombstone, undefined);
  }
}

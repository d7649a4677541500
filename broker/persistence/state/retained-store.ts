import { Quotas, withReserve } from '../../../core/base/structures/index.ts';
import { parseMeshTopic, SHARD_COUNT, shardOfTopic } from '../../../core/protocol/index.ts';
import { isExpired, type MessageProperties } from '../../properties/index.ts';
import { FilterTree } from '../../topic-filters/index.ts';
import { Deque } from './deque.ts';
import type { Message, Qos } from './message.ts';
import { accountOf } from './session-key.ts';

/** Last writer wins, by stampMs and then stampBroker. An empty payload is a tombstone. */
export interface Retained {
  topic: string;
  payload: Buffer;
  qos: Qos;
  stampMs: number;
  stampBroker: string;
  /** The session of the bridge that imported it, which must not get it back. */
  via?: string | undefined;
  properties?: MessageProperties | undefined;
  /** The session key of a local publisher, for No Local. */
  publisher?: string | undefined;
}

/** The message that a new subscription receives. */
export function retainedMessage(
  { topic, payload, qos, properties, stampMs }: Retained,
  position: number,
  filter: string,
): Message {
  const marks = { filter };
  return { position, topic, payload, qos, retain: true, properties, marks, receivedMs: stampMs, timeKind: 'retained' };
}

/** Called when an entry or tombstone is removed, added or replaced. */
export type RetainedListener = (removed: Retained | undefined, added: Retained | undefined) => void;

/** Timestamps in (aboveMs, fromMs] came from a wrong clock; `fromMs` corresponds to the true time `toMs`. */
export interface StampsPutBack {
  aboveMs: number;
  fromMs: number;
  toMs: number;
}

export interface RetainedLimits {
  messagesMax: number;
  /** The sum of `chargedBytes`. Default: unlimited. */
  bytesMax?: number;
  tombstonesMax: number;
}

type Content = Pick<Retained, 'topic' | 'properties' | 'publisher'> & { payload: Uint8Array };

/** The minimum size counted per message. It covers the bookkeeping, and lets `offline` replace `online` in a full store. */
const MESSAGE_BYTES_MIN = 1_024;
/**
 * Bytes counted per topic level beyond LEVELS_FREE. Each level is an index node, so a topic of slashes costs far more than its
 * length.
 */
const LEVEL_BYTES = 256;
const LEVELS_FREE = 8;
/** Bytes allowed beyond the limit for health reports and device lock-outs, which an operator needs most when the store is full. */
const RESERVE_BYTES = 4 * 1_024 * 1_024;

/** A wildcard within `mesh/v1/SITE/DEVICE`, the levels that select a shard. */
const SPANS_SHARDS = /^(?:mesh\/(?:v1\/(?:[^/]*\/)?)?)?[+#]/;

/** The account whose quota a retained message counts against. Messages from other brokers and from this broker itself share `$brokers`. */
const ownerOf = ({ publisher }: Content): string => (publisher === undefined ? '$brokers' : accountOf(publisher));

/** A message's cost against the byte limit; 0 for a tombstone. */
function chargedBytes({ topic, payload, properties }: Content): number {
  if (payload.length === 0) return 0;
  let levels = 1;
  for (let at = topic.indexOf('/'); at >= 0; at = topic.indexOf('/', at + 1)) levels++;
  const contentBytes = Buffer.byteLength(topic) + payload.length + (properties?.encoded.length ?? 0);
  return Math.max(MESSAGE_BYTES_MIN, contentBytes) + LEVEL_BYTES * Math.max(0, levels - LEVELS_FREE);
}

/**
 * Retained messages as a last-writer-wins map by (stampMs, stampBroker), so merges are commutative and idempotent. Deletions
 * leave tombstones, limited by count and age, so that a peer that missed one cannot resurrect the message.
 */
export class RetainedStore {
  readonly #bounds: RetainedLimits;
  readonly #entries = new Map<string, Retained>();
  /** One tree per shard, because gateways query by shard, and a last one for all other topics. */
  readonly #live = Array.from({ length: SHARD_COUNT + 1 }, () => new FilterTree<Retained>());
  readonly #tombstones = new Deque<Retained>();
  readonly quotas = new Quotas();
  readonly #bytes = this.quotas.of('retained bytes', 0);
  readonly #messages = this.quotas.of('retained messages', 0);
  #refused = 0;
  #latestStampMs = 0;
  /** Tombstones older than this have been purged. */
  #forgottenBeforeMs = Number.NEGATIVE_INFINITY;
  readonly #listeners = new Set<RetainedListener>();
  /** For payloads that have a version of their own: the payload to keep, `ignore` to drop `entry`, or undefined if the timestamps decide. */
  resolve: ((entry: Retained, present: Retained) => Buffer | 'ignore' | undefined) | undefined;

  constructor(bounds: RetainedLimits) {
    this.#bounds = bounds;
    this.bytesMax = bounds.bytesMax ?? Number.POSITIVE_INFINITY;
    this.#messages.max = bounds.messagesMax;
  }

  get bytesMax(): number {
    return this.#bytes.max;
  }

  /** Before a journal replay, set this to the limit in force when the journal was written, so that the same messages are accepted. */
  set bytesMax(max: number) {
    this.#bytes.max = max;
  }

  /** Excludes tombstones. */
  get size(): number {
    return this.#messages.used;
  }

  get bytes(): number {
    return this.#bytes.used;
  }

  get tombstones(): number {
    return this.#entries.size - this.size;
  }

  /** Messages not retained because of a limit. */
  get refused(): number {
    return this.#refused;
  }

  /** The highest timestamp merged; 0 at first. */
  get latestStampMs(): number {
    return this.#latestStampMs;
  }

  /** Returns an unsubscribe function. */
  onChange(listener: RetainedListener): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  has(topic: string): boolean {
    return this.#bytesAt(topic) > 0;
  }

  /** The timestamp of a topic's message or tombstone; 0 if it has neither. */
  stampOf(topic: string): number {
    return this.#entries.get(topic)?.stampMs ?? 0;
  }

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
    // Exempt reserved topics such as account records, so that a client that fills the store cannot block its own revocation.
    if (topic.startsWith('lattice/v1/')) return true;
    const presentBytes = this.#bytesAt(topic);
    const growth = chargedBytes(entry) - presentBytes;
    if (growth <= 0) return true;
    if (presentBytes === 0 && !this.#messages.allows(ownerOf(entry))) return false;
    if (this.#bytes.allows(ownerOf(entry), growth)) return true;
    const excess = this.bytes + growth - withReserve(this.bytesMax);
    const kind = parseMeshTopic(topic)?.kind;
    return excess <= RESERVE_BYTES && (kind === 'health' || kind === 'access');
  }

  #bytesAt(topic: string): number {
    const present = this.#entries.get(topic);
    return present === undefined ? 0 : chargedBytes(present);
  }

  /** Merges a checkpoint entry. It was accepted before, so the limits do not apply. */
  restore(entry: Retained): void {
    this.merge(entry, true);
  }

  /**
   * Whether the entry is a tombstone that deletes nothing here and was, or would at once be, purged. Accepting it would make two
   * brokers exchange it forever, notifying subscribers each time.
   */
  isForgotten({ topic, payload, stampMs }: { topic: string; payload: Uint8Array; stampMs: number }): boolean {
    if (payload.length > 0 || this.#entries.has(topic)) return false;
    if (stampMs < this.#forgottenBeforeMs) return true;
    const isFull = this.#tombstones.size >= this.#bounds.tombstonesMax;
    return isFull && stampMs <= (this.#tombstones.peek()?.stampMs ?? Number.POSITIVE_INFINITY);
  }

  merge(entry: Retained, isAccepted = false): boolean {
    this.#latestStampMs = Math.max(this.#latestStampMs, entry.stampMs);
    const present = this.#entries.get(entry.topic);
    const payload = present && this.resolve?.(entry, present);
    if (payload === 'ignore') return false;
    if (!present || !payload) return this.wins(entry) && this.#put(entry, isAccepted);
    // The timestamp sorts just after both entries', so that the payload replaces them at the peers.
    const { stampMs, stampBroker } = this.wins(entry) ? entry : present;
    this.#put({ ...present, payload, stampMs, stampBroker: `${stampBroker}+` }, true);
    return false;
  }

  /** Replaces expired messages by tombstones with the same timestamp, so that the digests of brokers stay equal. */
  expire(nowMs: number): void {
    for (const { topic, qos, stampMs, stampBroker, properties } of this.#entries.values()) {
      if (isExpired(properties, nowMs)) this.#put({ topic, payload: Buffer.alloc(0), qos, stampMs, stampBroker });
    }
  }

  #put(entry: Retained, isAccepted = false): boolean {
    const before = this.#entries.get(entry.topic);
    const wasLive = before !== undefined && before.payload.length > 0;
    const isLive = entry.payload.length > 0;
    if (!isAccepted && !this.hasRoomFor(entry)) {
      (wasLive || this.#messages.allows(ownerOf(entry)) ? this.#bytes : this.#messages).noteRefusal(ownerOf(entry));
      this.#refused += 1;
      return false;
    }
    if (wasLive) this.#charge(before, -1);
    if (isLive) this.#charge(entry, 1);
    // Copy a payload that is a view of a larger buffer, which would keep its whole record, or Node's 8 KiB pool, in memory.
    if (entry.payload.buffer.byteLength > 2 * entry.payload.length)
      entry.payload = Buffer.from(new Uint8Array(entry.payload).buffer);
    // Keep tombstones in insertion order, so that a restart can find the oldest.
    if (!isLive) this.#entries.delete(entry.topic);
    this.#entries.set(entry.topic, entry);
    this.#notify(before, entry);
    if (isLive) this.#treeOf(entry.topic).set(entry.topic, entry);
    else if (wasLive) this.#treeOf(entry.topic).delete(entry.topic);
    if (!isLive) this.#addTombstone(entry);
    return true;
  }

  /**
   * Corrects timestamps above `aboveMs` after a clock step: shifts them back by fromMs - toMs and makes this broker their writer.
   * They keep their order and spacing, and compare correctly with other brokers' writes.
   */
  putBack({ aboveMs, fromMs, toMs }: StampsPutBack, brokerId: string): void {
    for (const entry of this.#entries.values()) {
      if (entry.stampMs <= aboveMs || entry.stampMs > fromMs) continue;
      const before = { ...entry };
      entry.stampMs -= fromMs - toMs;
      entry.stampBroker = brokerId;
      this.#notify(before, entry);
    }
    if (this.#latestStampMs > aboveMs) this.#latestStampMs = toMs;
  }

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
    if (SPANS_SHARDS.test(filter)) for (const tree of this.#live) yield* tree.matchedBy(filter);
    else yield* this.#treeOf(filter).matchedBy(filter);
  }

  matchingIn(shard: number, filter: string): Generator<Retained> {
    return (this.#live[shard] as FilterTree<Retained>).matchedBy(filter);
  }

  /** Includes tombstones. */
  entries(): IterableIterator<Retained> {
    return this.#entries.values();
  }

  #charge(entry: Retained, sign: 1 | -1): void {
    this.#messages.add(ownerOf(entry), sign);
    this.#bytes.add(ownerOf(entry), sign * chargedBytes(entry));
  }

  #notify(removed: Retained | undefined, added: Retained | undefined): void {
    for (const listener of this.#listeners) listener(removed, added);
  }

  #treeOf(topic: string): FilterTree<Retained> {
    return this.#live[shardOfTopic(topic) ?? SHARD_COUNT] as FilterTree<Retained>;
  }

  #addTombstone(tombstone: Retained): void {
    this.#tombstones.push(tombstone);
    // Limit the tombstone queue by its own length, because it also holds tombstones that have since been overwritten.
    while (this.#tombstones.size > this.#bounds.tombstonesMax) {
      const oldest = this.#tombstones.shift();
      if (oldest !== undefined && this.#entries.get(oldest.topic) === oldest) this.#forget(oldest);
    }
  }

  #forget(tombstone: Retained): void {
    this.#entries.delete(tombstone.topic);
    this.#notify(tombstone, undefined);
  }
}

import { crc32 } from 'node:zlib';
import { type FeedCursor, SHARD_COUNT } from '../../../core/protocol/index.ts';
import { NO_SHARD } from './receipts.ts';

/** An index entry: each shard's next message offset at a journal position. Offsets between entries are found by counting. */
export interface FeedMark {
  position: number;
  offsets: number[];
}

export type FeedRecord =
  | { kind: 'feedEpoch'; epoch: string }
  | { kind: 'feedCommit'; epoch: string; site: string; cursors: FeedCursor[] }
  /** QoS 0 messages lost to disk errors, by shard. They use up offsets, so consumers count them as lost. */
  | { kind: 'feedLoss'; counts: number[] };

export interface FeedImage {
  epoch: string | undefined;
  received: number[];
  marks: FeedMark[];
  consumers: [site: string, cursors: FeedCursor[]][];
  bridged: [topic: string, checksum: number][];
}

const MARK_INTERVAL_BYTES = 1_024 * 1_024;
const BRIDGED_TOPICS_MAX = 100_000;

export const zeroPerShard = (): number[] => new Array<number>(SHARD_COUNT).fill(0);

/** The state of the feed by which gateways fetch messages: offsets, a sparse index of them, and each consuming site's cursors. */
export class FeedState {
  /** Identifies the current numbering of offsets. Undefined until a consumer asks for it, and after journal data was lost. */
  epoch: string | undefined;
  received = zeroPerShard();
  marks: FeedMark[] = [{ position: 0, offsets: zeroPerShard() }];
  consumers = new Map<string, FeedCursor[]>();
  /** Checksum of each topic's last bridged payload, with LRU eviction. */
  #bridged = new Map<string, number>();
  #bytesSinceMark = 0;

  count(shard: number): void {
    if (shard !== NO_SHARD) this.received[shard]!++;
  }

  /** Adds an index entry at intervals of MARK_INTERVAL_BYTES. Call for every record, after its messages were counted. */
  passed(position: number, bytes: number): void {
    this.#bytesSinceMark += bytes;
    if (this.#bytesSinceMark < MARK_INTERVAL_BYTES) return;
    this.#bytesSinceMark = 0;
    this.marks.push({ position: position + 1, offsets: [...this.received] });
  }

  apply(record: FeedRecord): void {
    if (record.kind === 'feedLoss') {
      for (const [shard, count] of record.counts.entries()) this.received[shard]! += count;
    } else if (record.kind === 'feedEpoch') {
      this.epoch = record.epoch;
      for (const [site, cursors] of this.consumers) {
        const reset = ({ shard, offset }: FeedCursor): FeedCursor => {
          const carriedEnd = this.received[shard]!;
          return { shard, offset: Math.min(offset, carriedEnd), counts: carriedEnd > 0 ? { carriedEnd } : {} };
        };
        this.consumers.set(site, cursors.map(reset));
      }
    } else if (record.epoch === this.epoch) this.commit(record.site, record.cursors);
  }

  /** The greater offset wins, so the order and number of commits do not matter. */
  commit(site: string, cursors: readonly FeedCursor[]): void {
    const stored = this.cursorsOf(site);
    this.consumers.set(site, stored);
    for (const cursor of cursors) if (cursor.offset > stored[cursor.shard]!.offset) stored[cursor.shard] = cursor;
  }

  cursorsOf(site: string): FeedCursor[] {
    return this.consumers.get(site) ?? zeroPerShard().map((offset, shard) => ({ shard, offset, counts: {} }));
  }

  /** The position from which consumers still need the journal. Before the first one appears, every message is kept. */
  neededFrom(headPosition: number): number {
    const consumers = this.consumers.size > 0 ? [...this.consumers.values()] : [this.cursorsOf('')];
    const isConsumed = (offsets: number[]): boolean =>
      consumers.every((cursors) => cursors.every(({ shard, offset }) => offset >= offsets[shard]!));
    if (isConsumed(this.received)) return headPosition;
    return this.marks.findLast(({ offsets }) => isConsumed(offsets))?.position ?? 0;
  }

  forgetMarksBelow(position: number): void {
    this.marks = this.marks.filter((mark) => mark.position >= position);
  }

  /** Remembers a bridged message's payload, and returns whether it equals the previous one on the topic. */
  noteBridged(topic: string, payload: Uint8Array): boolean {
    const checksum = crc32(payload);
    const isRepeat = this.#bridged.get(topic) === checksum;
    this.#bridged.delete(topic);
    if (this.#bridged.size >= BRIDGED_TOPICS_MAX) this.#bridged.delete(this.#bridged.keys().next().value as string);
    this.#bridged.set(topic, checksum);
    return isRepeat;
  }

  forgetBridged(topic: string): void {
    this.#bridged.delete(topic);
  }

  image(): FeedImage {
    return {
      epoch: this.epoch,
      received: [...this.received],
      marks: [...this.marks],
      consumers: [...this.consumers].map(([site, cursors]) => [site, [...cursors]]),
      bridged: [...this.#bridged],
    };
  }

  restore(image: FeedImage): void {
    this.epoch = image.epoch;
    this.received = image.received;
    this.marks = image.marks;
    this.consumers = new Map(image.consumers);
    this.#bridged = new Map(image.bridged);
  }
}

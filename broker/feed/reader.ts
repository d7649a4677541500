import { asBuffer } from '../../core/bytes/index.ts';
import type { FeedAdvance, FeedMessage, FeedResult } from '../../core/protocol/index.ts';
import type { BrokerStore } from '../persistence/journal/index.ts';
import {
  type FeedMark,
  type ReceiptContext,
  type ReceiptVisitor,
  sequenceOf,
  visitIngested,
  zeroPerShard,
} from '../persistence/state/index.ts';

export type Offsets = readonly (readonly [shard: number, offset: number])[];

export type Batch = Extract<FeedResult, { type: 'batch' }>;

export interface ReadOptions {
  /** Of topics and payloads. A batch ends with the record that reaches it. */
  bytesMax: number;
  /** Whether link filters let the topic reach the consumer. */
  allows: (topic: string) => boolean;
}

const READ_BYTES = 256 * 1_024;
/** Limits the work for one request when few messages are wanted. */
const SCAN_BYTES_MAX = 4 * 1_024 * 1_024;
/** A gateway decodes a batch in one turn of the event loop, which under `serve` is also the broker's. */
const BATCH_MESSAGES = 4_096;
const RECENT_MARKS_MAX = 64;

/**
 * Reads messages by shard and offset. Offsets are not stored with the messages: the reader counts forward from a mark. Behind
 * records that were dropped or are corrupt it counts backward from the next mark, which also gives the exact size of the loss.
 */
export class FeedReader {
  readonly #store: Pick<BrokerStore, 'log' | 'state'>;
  /** Where recent reads ended, which is where the next ones usually begin. */
  readonly #recent: FeedMark[] = [];
  #oldest: FeedMark | undefined;

  constructor(store: Pick<BrokerStore, 'log' | 'state'>) {
    this.#store = store;
  }

  hasMore(from: Offsets): boolean {
    const { received } = this.#store.state.feed;
    return from.some(([shard, offset]) => offset < received[shard]!);
  }

  /** The first offset of each shard that is still in the journal. */
  async oldest(): Promise<FeedMark> {
    const { firstPosition } = this.#store.log;
    if (this.#oldest?.position !== firstPosition) this.#oldest = await this.#markAt(firstPosition);
    return this.#oldest;
  }

  async read(from: Offsets, options: ReadOptions): Promise<Batch> {
    const start = this.#markBefore(from) ?? (await this.oldest());
    const head = this.#head();
    const scan = new Scan(from, start, options);
    while (scan.position < head.position && !scan.isFull) {
      const records = await this.#store.log.read(scan.position, READ_BYTES);
      const next = Math.min(records[0]?.position ?? head.position, head.position);
      if (next > scan.position) scan.jumpTo(await this.#markAt(next));
      for (const { position, payload } of records) {
        if (position !== scan.position || position >= head.position || scan.isFull) break;
        scan.add(asBuffer(payload));
      }
    }
    // Messages that the counts include and the journal lacks are lost.
    if (scan.position === head.position) scan.jumpTo(head);
    if (this.#recent.push({ position: scan.position, offsets: scan.offsets }) > RECENT_MARKS_MAX) this.#recent.shift();
    return {
      type: 'batch',
      messages: scan.messages,
      advances: scan.advances(),
      hasMore: scan.position < head.position,
    };
  }

  #head(): FeedMark {
    const { position, feed } = this.#store.state;
    return { position: position + 1, offsets: [...feed.received] };
  }

  /** The latest mark with none of the requested messages before it. */
  #markBefore(from: Offsets): FeedMark | undefined {
    const fits = ({ offsets }: FeedMark): boolean => from.every(([shard, offset]) => offsets[shard]! <= offset);
    let best = this.#store.state.feed.marks.findLast(fits);
    for (const mark of [this.#head(), ...this.#recent.toReversed()]) {
      if (mark.position > (best?.position ?? -1) && fits(mark)) best = mark;
    }
    return best;
  }

  async #markAt(position: number): Promise<FeedMark> {
    const { log, state } = this.#store;
    const later = state.feed.marks.find((mark) => mark.position >= position) ?? this.#head();
    const between = new Scan([], { position, offsets: zeroPerShard() }, { bytesMax: 0, allows: () => false });
    for (let next = position; next < later.position; ) {
      const records = await log.read(next, READ_BYTES);
      for (const record of records) if (record.position < later.position) between.add(asBuffer(record.payload));
      next = (records.at(-1)?.position ?? later.position) + 1;
    }
    return { position, offsets: later.offsets.map((offset, shard) => offset - between.offsets[shard]!) };
  }
}

/** Counts the messages of consecutive records and collects the requested ones. */
class Scan implements ReceiptVisitor {
  readonly messages: FeedMessage[] = [];
  position: number;
  offsets: number[];
  readonly #options: ReadOptions;
  readonly #from = zeroPerShard().fill(Number.POSITIVE_INFINITY);
  readonly #found = zeroPerShard();
  readonly #filtered = zeroPerShard();
  #bytes = 0;
  #scannedBytes = 0;

  constructor(from: Offsets, start: FeedMark, options: ReadOptions) {
    for (const [shard, offset] of from) this.#from[shard] = offset;
    this.position = start.position;
    this.offsets = [...start.offsets];
    this.#options = options;
  }

  get isFull(): boolean {
    if (this.messages.length >= BATCH_MESSAGES) return true;
    return this.#bytes >= this.#options.bytesMax || this.#scannedBytes >= SCAN_BYTES_MAX;
  }

  jumpTo({ position, offsets }: FeedMark): void {
    this.position = position;
    this.offsets = offsets;
  }

  add(record: Buffer): void {
    const lost = visitIngested(record, this);
    if (lost !== undefined) for (const [shard, count] of lost.entries()) this.offsets[shard]! += count;
    this.#scannedBytes += record.length;
    this.position += 1;
  }

  wants(shard: number): boolean {
    return this.offsets[shard]!++ >= this.#from[shard]!;
  }

  take(shard: number, index: number, context: ReceiptContext, topic: string, payload: Buffer): void {
    this.#found[shard]!++;
    if (!this.#options.allows(topic)) {
      this.#filtered[shard]!++;
      return;
    }
    this.#bytes += topic.length + payload.length + (context.properties?.length ?? 0);
    this.messages.push({
      shard,
      offset: this.offsets[shard]! - 1,
      sequence: sequenceOf({ position: this.position, index }),
      receivedMs: context.receivedMs,
      isClockSynced: context.isClockSynced,
      eraTag: context.eraTag,
      account: context.account,
      topic,
      payload,
      properties: context.properties === undefined ? undefined : Buffer.from(context.properties, 'base64'),
    });
  }

  advances(): FeedAdvance[] {
    return this.offsets.flatMap((next, shard) => {
      const passed = next - this.#from[shard]!;
      return passed > 0 ? [{ shard, next, lost: passed - this.#found[shard]!, filtered: this.#filtered[shard]! }] : [];
    });
  }
}

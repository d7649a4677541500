import { asBuffer } from '../../core/base/bytes/index.ts';
import type { FeedResult } from '../../core/protocol/index.ts';
import type { BrokerStore } from '../persistence/journal/index.ts';
import { type FeedMark, zeroPerShard } from '../persistence/state/index.ts';
import { JournalTail } from './journal-tail.ts';
import { AccountNames, type Offsets, type ReadOptions, Scan } from './scan.ts';

export type Batch = Extract<FeedResult, { type: 'batch' }>;

const READ_BYTES = 256 * 1_024;
const RECENT_MARKS_MAX = 64;

/**
 * Reads messages by shard and offset. Records do not store offsets, so the reader counts forward from a mark (a journal position
 * with known offsets). After dropped or corrupt records it counts backward from the next mark, which also sizes the loss.
 */
export class FeedReader {
  readonly #store: Pick<BrokerStore, 'log' | 'state'>;
  /** Where recent reads ended, which is where the next ones usually begin. */
  readonly #recent: FeedMark[] = [];
  readonly #names = new AccountNames();
  #oldest: FeedMark | undefined;
  #tail: JournalTail | undefined;

  constructor(store: Pick<BrokerStore, 'log' | 'state'>) {
    this.#store = store;
  }

  /** Call for every record that takes effect. */
  noteRecord(position: number, record: Buffer): void {
    this.#tail?.add(position, record);
  }

  hasMore(from: Offsets): boolean {
    const { received } = this.#store.state.feed;
    // Index each pair: destructuring allocates an iterator in unoptimized code, and this runs for every shard and message.
    return from.some((each) => each[1] < received[each[0]]!);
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
    const scan = new Scan(from, [start, head], this.#names, options);
    while (scan.position < head.position && !scan.isFull) {
      // Try the in-memory cache first. It extends to the journal's end, so no await follows a hit, and the returned buffer views
      // stay valid.
      const recent = scan.position < this.#store.log.firstPosition ? undefined : this.#tail?.at(scan.position);
      if (recent !== undefined) {
        scan.add(recent);
        continue;
      }
      const records = await this.#store.log.read(scan.position, READ_BYTES);
      const next = Math.min(records[0]?.position ?? head.position, head.position);
      if (next > scan.position) scan.jumpTo(await this.#markAt(next));
      for (const { position, payload } of records) {
        if (position !== scan.position || position >= head.position || scan.isFull) break;
        scan.add(asBuffer(payload));
      }
    }
    // At the journal's end, jump to the current offsets, so that messages that the scan did not find count as lost.
    if (scan.position === head.position) scan.jumpTo(head);
    if (this.#recent.push({ position: scan.position, offsets: scan.offsets }) > RECENT_MARKS_MAX) this.#recent.shift();
    const messages = scan.messages();
    if (options.isInProcess) {
      this.#tail ??= new JournalTail();
      this.#tail.dropBelow(scan.position);
    }
    return { type: 'batch', messages, advances: scan.advances(), hasMore: scan.position < head.position };
  }

  #head(): FeedMark {
    const { position, feed } = this.#store.state;
    return { position: position + 1, offsets: [...feed.received] };
  }

  /** The latest known position from which a scan would miss none of the requested messages. */
  #markBefore(from: Offsets): FeedMark | undefined {
    const fits = ({ offsets }: FeedMark): boolean => from.every((each) => offsets[each[0]]! <= each[1]);
    let best = this.#store.state.feed.marks.findLast(fits);
    for (const mark of [this.#head(), ...this.#recent.toReversed()]) {
      if (mark.position > (best?.position ?? -1) && fits(mark)) best = mark;
    }
    return best;
  }

  async #markAt(position: number): Promise<FeedMark> {
    const { log, state } = this.#store;
    const later = state.feed.marks.find((mark) => mark.position >= position) ?? this.#head();
    const between = new Scan([], [{ position, offsets: zeroPerShard() }, later], this.#names, { bytesMax: 0 });
    for (let next = position; next < later.position;) {
      const records = await log.read(next, READ_BYTES);
      for (const record of records) if (record.position < later.position) between.add(asBuffer(record.payload));
      next = (records.at(-1)?.position ?? later.position) + 1;
    }
    return { position, offsets: later.offsets.map((offset, shard) => offset - between.offsets[shard]!) };
  }
}

import type { Clock } from '../../core/base/time/index.ts';
import { IngestedCursor, zeroPerShard } from '../persistence/state/index.ts';
import type { Batch } from './reader.ts';
import { AccountNames, type Offsets, type ReadOptions, Scan } from './scan.ts';

/** The oldest record is dropped at any of these limits. */
const LIMITS = { records: 4_096, bytes: 4 * 1_024 * 1_024, ageMs: 60_000 };

interface Entry {
  number: number;
  atMs: number;
  record: Buffer;
  /** The shard of each ingested message. */
  shards: number[];
  /** The shard of each message that no gateway has read yet. */
  unread: number[];
}

/** The latest records that the journal could not write. Gateways read them for alerts and automations, and do not store them. */
export class RefusedRecords {
  /**
   * Whether the site has alert rules or automations, as stated in a gateway's latest request for these records. Undefined before the first
   * request.
   */
  hasRules: boolean | undefined;
  onAdded: () => void = () => {};
  readonly #clock: Clock;
  readonly #onUnread: (count: number) => void;
  readonly #entries: Entry[] = [];
  #names: AccountNames | undefined;
  #bytes = 0;
  #next: number;

  /** `onUnread` is called with the number of messages that were dropped before a gateway read them for alerts and automations. */
  constructor(clock: Clock, onUnread: (count: number) => void) {
    this.#onUnread = onUnread;
    this.#clock = clock;
    // Number the records from the clock, so that a gateway's position from before a restart matches none of them.
    this.#next = Math.floor(clock.wallMs()) * 1_000;
  }

  add(record: Buffer): void {
    const [cursor, shards] = [new IngestedCursor(), [] as number[]];
    for (cursor.open(record); cursor.next();) shards.push(cursor.shard);
    if (shards.length === 0) return;
    this.#entries.push({
      number: this.#next++,
      atMs: this.#clock.monotonicMs(),
      record: Buffer.from(record),
      shards,
      unread: shards,
    });
    this.#bytes += record.length;
    this.#trim();
    this.onAdded();
  }

  /** How long the first record from this position on has waited; undefined if there is none. */
  waitedMs(position: number | undefined): number | undefined {
    if (position === undefined || this.#entries.length === 0) return undefined;
    this.#trim();
    const first = this.#entries[this.#indexOf(position)];
    return first && this.#clock.monotonicMs() - first.atMs;
  }

  /**
   * Reads the records from `position` on. Their messages are numbered as if appended at `journalEnd`, because a gateway chooses the input
   * rules for a message by its sequence number, and must use the current rules.
   */
  read(position: number, shards: Offsets, journalEnd: number, options: ReadOptions): Batch {
    const entries = this.#entries.slice(this.#indexOf(position));
    const start = { position: journalEnd, offsets: zeroPerShard() };
    const end = { position: journalEnd + entries.length, offsets: zeroPerShard() };
    for (const entry of entries) for (const shard of entry.shards) end.offsets[shard]!++;
    const from = shards.map(([shard]) => [shard, 0] as const);
    this.#names ??= new AccountNames();
    const scan = new Scan(from, [start, end], this.#names, options);
    const wanted = new Set(shards.map(([shard]) => shard));
    for (const entry of entries) {
      if (scan.isFull) break;
      scan.add(entry.record);
      entry.unread = entry.unread.filter((shard) => !wanted.has(shard));
    }
    const left = end.position - scan.position;
    return { type: 'batch', advances: [], messages: scan.messages(), hasMore: left > 0, refusedEnd: this.#next - left };
  }

  #indexOf(position: number): number {
    return position > this.#next ? 0 : Math.max(0, position - (this.#entries[0]?.number ?? 0));
  }

  #trim(): void {
    const [entries, oldestMs] = [this.#entries, this.#clock.monotonicMs() - LIMITS.ageMs];
    while (entries.length > LIMITS.records || this.#bytes > LIMITS.bytes || (entries[0]?.atMs ?? oldestMs) < oldestMs) {
      const { record, unread } = entries.shift() as Entry;
      this.#bytes -= record.length;
      if (this.hasRules) this.#onUnread(unread.length);
    }
  }
}

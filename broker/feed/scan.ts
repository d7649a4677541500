import { type ByteEntry, ByteTable, isKey, keyOf } from '../../core/base/bytes/index.ts';
import { DEVICES_MAX } from '../../core/base/process/index.ts';
import { type FeedAdvance, FeedMessages } from '../../core/protocol/index.ts';
import {
  BATCH_MESSAGES_MAX,
  type FeedMark,
  IngestedCursor,
  sequenceOf,
  zeroPerShard,
} from '../persistence/state/index.ts';

export type Offsets = readonly (readonly [shard: number, offset: number])[];

export interface ReadOptions {
  /** Topic and payload bytes. A batch ends with the record that reaches the limit. */
  bytesMax: number;
  /** Whether link filters let the topic reach the consumer. Absent without a link. */
  allows?: ((topic: string) => boolean) | undefined;
  /** The consumer is the gateway in this process, for which the latest records are kept in memory. */
  isInProcess?: boolean;
}

export interface Consumer extends ReadOptions {
  site: string;
  /** Whether the consumer is a gateway. Only a gateway's request makes the journal keep messages for its site. */
  isGateway: boolean;
}

/** Limits the work for one request when few messages are wanted. */
const SCAN_BYTES_MAX = 4 * 1_024 * 1_024;
/** Limit on messages per batch. A gateway decodes a batch synchronously, which under `lattice serve` also blocks the broker. */
const BATCH_MESSAGES = 4_096;
const ACCOUNT_NAMES_MAX = 2 * DEVICES_MAX;

interface AccountName extends ByteEntry<AccountName> {
  readonly text: string;
}

/** Decodes each account name once, since a fleet may have one for each device. */
export class AccountNames {
  readonly #table = new ByteTable<AccountName>(ACCOUNT_NAMES_MAX);
  #last: AccountName | undefined;

  of(cursor: IngestedCursor): string {
    const { bytes, accountStart, accountEnd } = cursor;
    if (this.#last !== undefined && isKey(this.#last.bytes, bytes, accountStart, accountEnd)) return this.#last.text;
    this.#last = this.#table.find(bytes, accountStart, accountEnd);
    if (this.#last === undefined) {
      const text = cursor.account();
      this.#last = { bytes: keyOf(text), next: undefined, text };
      this.#table.add(this.#last);
    }
    return this.#last.text;
  }
}

/** Walks consecutive journal records up to `end`, counting each shard's offsets and collecting the requested messages. */
export class Scan {
  position: number;
  offsets: number[];
  readonly #options: ReadOptions;
  readonly #names: AccountNames;
  readonly #cursor = new IngestedCursor();
  readonly #messages: FeedMessages;
  /** The records that hold requested messages. */
  readonly #pieces: Buffer[] = [];
  #piecesBytes = 0;
  readonly #from = zeroPerShard().fill(Number.MAX_SAFE_INTEGER);
  readonly #found = zeroPerShard();
  readonly #filtered = zeroPerShard();
  #bytes = 0;
  #scannedBytes = 0;

  constructor(from: Offsets, [start, end]: [FeedMark, FeedMark], names: AccountNames, options: ReadOptions) {
    for (const each of from) this.#from[each[0]] = each[1];
    const waiting = this.#from.reduce((sum, offset, shard) => sum + Math.max(0, end.offsets[shard]! - offset), 0);
    this.#messages = new FeedMessages(Math.min(waiting, BATCH_MESSAGES + BATCH_MESSAGES_MAX));
    this.position = start.position;
    this.offsets = [...start.offsets];
    this.#names = names;
    this.#options = options;
  }

  get isFull(): boolean {
    if (this.#messages.length >= BATCH_MESSAGES) return true;
    return this.#bytes >= this.#options.bytesMax || this.#scannedBytes >= SCAN_BYTES_MAX;
  }

  jumpTo({ position, offsets }: FeedMark): void {
    this.position = position;
    this.offsets = offsets;
  }

  /** The record must not change until `messages` is called. */
  add(record: Buffer): void {
    const cursor = this.#cursor;
    const { offsets } = this;
    const { allows } = this.#options;
    const before = this.#messages.length;
    const lost = cursor.open(record);
    if (lost !== undefined) for (const [shard, count] of lost.entries()) offsets[shard]! += count;
    const firstSequence = sequenceOf({ position: this.position, index: 0 });
    while (cursor.next()) {
      const { shard } = cursor;
      if (offsets[shard]!++ < this.#from[shard]!) continue;
      this.#found[shard]!++;
      if (allows === undefined || allows(cursor.topic())) this.#take(firstSequence);
      else this.#filtered[shard]!++;
    }
    if (this.#messages.length > before) {
      this.#pieces.push(cursor.bytes);
      this.#piecesBytes += cursor.bytes.length;
    }
    this.#scannedBytes += record.length;
    this.position += 1;
  }

  messages(): FeedMessages {
    this.#messages.bytes = Buffer.concat(this.#pieces);
    return this.#messages;
  }

  advances(): FeedAdvance[] {
    return this.offsets.flatMap((next, shard) => {
      const passed = next - this.#from[shard]!;
      return passed > 0 ? [{ shard, next, lost: passed - this.#found[shard]!, filtered: this.#filtered[shard]! }] : [];
    });
  }

  #take(firstSequence: number): void {
    const cursor = this.#cursor;
    const messages = this.#messages;
    const base = this.#piecesBytes;
    const index = messages.length++;
    if (index === messages.shard.length) throw new RangeError('The journal has more messages than its offsets count.');
    messages.shard[index] = cursor.shard;
    messages.offset[index] = this.offsets[cursor.shard]! - 1;
    messages.sequence[index] = firstSequence + cursor.index;
    messages.receivedMs[index] = cursor.receivedMs;
    messages.isClockSynced[index] = cursor.isClockSynced ? 1 : 0;
    messages.eraTag[index] = cursor.eraTag;
    messages.topicStart[index] = base + cursor.topicStart;
    messages.topicEnd[index] = base + cursor.topicEnd;
    messages.payloadStart[index] = base + cursor.payloadStart;
    messages.payloadEnd[index] = base + cursor.payloadEnd;
    const { accounts } = messages;
    const account = this.#names.of(cursor);
    if (index === 0 || accounts[accounts.length - 1] !== account) accounts.push(account);
    messages.account[index] = accounts.length - 1;
    this.#bytes += cursor.topicEnd - cursor.topicStart + cursor.payloadEnd - cursor.payloadStart;
    if (cursor.properties === undefined) return;
    messages.properties.set(index, cursor.properties);
    this.#bytes += cursor.properties.length;
  }
}

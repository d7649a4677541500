import { dirname } from 'node:path';
import { z } from 'zod';
import { tryParseJson } from '../../../core/base/bytes/index.ts';
import { jsonFields, recordDamage, unknownJsonKind } from '../../../core/base/files/index.ts';
import { Quota } from '../../../core/base/structures/index.ts';
import { type Clock, DAY_MS } from '../../../core/base/time/index.ts';
import { type DurableLog, openLog } from '../../../core/base/wal/index.ts';
import { IntervalSet } from '../accounting/index.ts';
import { decodeRecord, type Readable, recordText, unknownRecordFormat } from '../buffer/index.ts';

/** A record that a store permanently rejected, kept until it is replayed or discarded. */
export interface RecordLetter {
  /** Increasing within a gateway. */
  id: number;
  atMs: number;
  store: string;
  reason: string;
  record: Readable;
}

const messageSchema = z.object({
  code: z.string(),
  topic: z.string(),
  /** Truncated to MESSAGE_BYTES_MAX. */
  payloadBase64: z.string(),
  payloadBytes: z.int(),
  tieBreak: z.int(),
  account: z.string().optional(),
  /** The id of the last deletion, rename or merge before the message arrived. */
  afterEdit: z.string().optional(),
  /** For a message forwarded by an MQTT bridge: when its first broker received it, if that differs from its receive time here. */
  firstMs: z.number().optional(),
  /** Whether it counts as a rejected reading. */
  isCounted: z.boolean(),
});
export const MESSAGE_BYTES_MAX = 128 * 1024;

/** A message that the gateway rejected. `atMs` is its receive time. */
export interface MessageLetter extends Pick<RecordLetter, 'id' | 'atMs' | 'reason'> {
  message: z.infer<typeof messageSchema>;
}
export type StoredDeadLetter = RecordLetter | MessageLetter;

const messageLetterSchema = z.object({ a: z.number(), w: z.string(), message: messageSchema });
const letterSchema = z.object({ a: z.number(), s: z.string(), w: z.string(), r: z.string() });
const goneSchema = z.object({ gone: z.array(z.tuple([z.int(), z.int()])) });
const entrySchema = z.union([letterSchema, messageLetterSchema, goneSchema]);

const BYTES_MAX = 80 * 1024 * 1024;
/**
 * Letters younger than `ageMs` count towards a quota of `part` of the log's size limit, so that one account's flood does not evict other
 * accounts' letters before an operator can replay them. The rest of the log is headroom: `Quota` lets light users exceed its limit, records
 * have headers, and the log is trimmed a whole segment at a time.
 */
const RECENT = { part: 0.8, ageMs: DAY_MS };
const SEGMENT_BYTES = 1024 * 1024;
const READ_BYTES = 256 * 1024;

export interface DeadLetterStoreOptions {
  directory: string;
  clock: Clock;
  /** At the limit the oldest letters are dropped. Default 80 MiB. */
  bytesMax?: number;
}

export class DeadLetterStore {
  readonly quota: Quota;
  readonly #log: DurableLog;
  readonly #gone: IntervalSet;
  readonly #clock: Clock;
  /** The letters that count towards the quota, by id, oldest first. */
  readonly #recent = new Map<number, { account: string; bytes: number; untilMs: number }>();

  private constructor(log: DurableLog, gone: IntervalSet, clock: Clock, bytesMax: number) {
    this.quota = new Quota('dead letters', RECENT.part * bytesMax);
    this.#clock = clock;
    this.#log = log;
    this.#gone = gone;
  }

  static async open({ directory, clock, bytesMax = BYTES_MAX }: DeadLetterStoreOptions): Promise<DeadLetterStore> {
    const bounds = { bytesMax, segmentBytes: Math.min(SEGMENT_BYTES, bytesMax / 4), atBound: 'drop-oldest' as const };
    const log = await openLog({ directory, ...bounds, isMirrored: true }, { clock });
    const gone = new IntervalSet();
    for await (const { id, entry } of entriesOf(log, log.firstPosition)) {
      if (entry === undefined || 'gone' in entry) gone.add(id);
      for (const [from, to] of entry !== undefined && 'gone' in entry ? entry.gone : []) {
        gone.addRange(from, to);
      }
    }
    const letters = new DeadLetterStore(log, gone, clock, bytesMax);
    await letters.#reportDamage(directory);
    return letters;
  }

  /** Reports dead letters lost to disk damage, and marks them as removed so that each is reported only once. */
  async #reportDamage(directory: string): Promise<void> {
    const ids = this.#log.gaps
      .flatMap(({ fromPosition: from, toPosition: to }) => Array.from({ length: to - from + 1 }, (_, at) => from + at))
      .filter((id) => !this.#gone.has(id));
    if (ids.length === 0) return;
    const lost = `Up to ${ids.length} dead letters are lost.`;
    await recordDamage(dirname(directory), { code: 'DATA_DAMAGED', file: directory, lost });
    // If this fails, as on a full disk, the lost letters are reported again at the next start.
    await this.remove(ids).catch(() => {});
  }

  get size(): number {
    const { firstPosition, durablePosition } = this.#log;
    return durablePosition > firstPosition ? this.#gone.missingIn(firstPosition, durablePosition - 1) : 0;
  }

  /** Resolves once the letters are durable. A message that exceeds its account's quota is not saved; `quota` counts it as refused. */
  async add(letters: readonly (Omit<RecordLetter, 'id'> | Omit<MessageLetter, 'id'>)[]): Promise<void> {
    const nowMs = this.#clock.monotonicMs();
    for (const [id, { untilMs }] of this.#recent) {
      if (untilMs > nowMs && id >= this.#log.firstPosition) break;
      this.#release(id);
    }
    await Promise.all(
      letters.map(async (letter) => {
        const content =
          'message' in letter ? { message: letter.message } : { s: letter.store, r: recordText(letter.record) };
        const entry = Buffer.from(JSON.stringify({ a: letter.atMs, w: letter.reason, ...content }));
        const [account, bytes] = [content.message?.account, entry.length];
        if (account && !this.quota.take(account, bytes)) return;
        try {
          const id = await this.#log.append(entry);
          if (account) this.#recent.set(id, { account, bytes, untilMs: nowMs + RECENT.ageMs });
        } catch (error) {
          if (account) this.quota.add(account, -bytes);
          throw error;
        }
      }),
    );
  }

  #release(id: number): void {
    const charge = this.#recent.get(id);
    if (charge !== undefined) this.quota.add(charge.account, -charge.bytes);
    this.#recent.delete(id);
  }

  /** Oldest first, starting at `fromId`. */
  async list(fromId: number, most: number): Promise<StoredDeadLetter[]> {
    const letters: StoredDeadLetter[] = [];
    if (most <= 0) return letters;
    for await (const { id, entry } of entriesOf(this.#log, Math.max(fromId, this.#log.firstPosition))) {
      if (entry === undefined || 'gone' in entry || this.#gone.has(id)) continue;
      const letter = letterOf(id, entry);
      if (letter !== undefined) letters.push(letter);
      if (letters.length >= most) break;
    }
    return letters;
  }

  /** Resolves once the deletion is durable. */
  async remove(ids: readonly number[]): Promise<void> {
    const still = new IntervalSet(this.#gone.ranges);
    const gone = new IntervalSet();
    for (const id of ids) if (still.add(id)) gone.add(id);
    if (gone.size === 0) return;
    const id = await this.#log.append(Buffer.from(JSON.stringify({ gone: gone.ranges })));
    for (const [from, to] of gone.ranges) this.#gone.addRange(from, to);
    this.#gone.add(id);
    for (const each of ids) this.#release(each);
  }

  close(): Promise<void> {
    return this.#log.close();
  }
}

function letterOf(
  id: number,
  entry: z.output<typeof letterSchema | typeof messageLetterSchema>,
): StoredDeadLetter | undefined {
  const common = { id, atMs: entry.a, reason: entry.w };
  if ('message' in entry) return { ...common, message: entry.message };
  const record = decodeRecord(Buffer.from(entry.r));
  return record.type === 'unreadable' ? undefined : { ...common, store: entry.s, record };
}

interface Entry {
  id: number;
  /** Undefined for an unreadable entry. */
  entry: z.output<typeof entrySchema> | undefined;
}

async function* entriesOf(log: DurableLog, from: number): AsyncGenerator<Entry> {
  let position = from;
  for (;;) {
    const records = await log.read(position, READ_BYTES);
    for (const { position: id, payload } of records) yield { id, entry: tryParseJson(payload, entrySchema) };
    const last = records.at(-1);
    if (last === undefined) return;
    position = last.position + 1;
  }
}

/** Names the format of a dead letter, or of the buffer record inside it, if this version does not know that format. */
export function unknownLetterFormat(entry: Buffer): string | undefined {
  const { r: record } = jsonFields(entry);
  return typeof record === 'string'
    ? unknownRecordFormat(Buffer.from(record))
    : unknownJsonKind(entry, ['gone', 'message']);
}

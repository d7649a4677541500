import { z } from 'zod';
import { tryParseJson } from '../../../core/bytes/index.ts';
import { jsonFields, unknownJsonKind } from '../../../core/files/index.ts';
import type { Clock } from '../../../core/time/index.ts';
import { type DurableLog, openLog } from '../../../core/wal/index.ts';
import { IntervalSet } from '../accounting/index.ts';
import { decodeRecord, type Readable, recordText, unknownRecordFormat } from '../buffer/index.ts';

/** A record that a store refused for good, until somebody has it written again or lets it go. */
export interface StoredDeadLetter {
  /** Greater with each letter of this gateway. */
  id: number;
  atMs: number;
  /** Name of the store. */
  store: string;
  /** In the store's words. */
  reason: string;
  record: Readable;
}

const letterSchema = z.object({ a: z.number(), s: z.string(), w: z.string(), r: z.string() });
const goneSchema = z.object({ gone: z.array(z.tuple([z.int(), z.int()])) });
const entrySchema = z.union([letterSchema, goneSchema]);

const BYTES_MAX = 64 * 1024 * 1024;
const SEGMENT_BYTES = 1024 * 1024;
const READ_BYTES = 256 * 1024;

export interface DeadLetterStoreOptions {
  directory: string;
  clock: Clock;
  /** At the bound the oldest go. Default 64 MiB. */
  bytesMax?: number;
}

/** What stores refused, on disk: it can be read, written again when the cause is gone, or let go. */
export class DeadLetterStore {
  readonly #log: DurableLog;
  readonly #gone: IntervalSet;
  #letters: number;

  private constructor(log: DurableLog, gone: IntervalSet, letters: number) {
    this.#log = log;
    this.#gone = gone;
    this.#letters = letters;
  }

  static async open({ directory, clock, bytesMax = BYTES_MAX }: DeadLetterStoreOptions): Promise<DeadLetterStore> {
    const bounds = { bytesMax, segmentBytes: Math.min(SEGMENT_BYTES, bytesMax / 4), atBound: 'drop-oldest' as const };
    const log = await openLog({ directory, ...bounds }, { clock });
    const gone = new IntervalSet();
    let letters = 0;
    for await (const { id, entry } of entriesOf(log, log.firstPosition)) {
      if (entry === undefined || 'gone' in entry) gone.add(id);
      else letters++;
      for (const [from, to] of entry !== undefined && 'gone' in entry ? entry.gone : []) {
        // What was let go and has been dropped since is counted by nobody.
        letters -= Math.max(0, gone.missingIn(Math.max(from, log.firstPosition), to));
        gone.addRange(from, to);
      }
    }
    return new DeadLetterStore(log, gone, Math.max(0, letters));
  }

  /** How many there are, about: those that went at the bound are counted until the next start. */
  get size(): number {
    return this.#letters;
  }

  /** Resolves when they are on the disk. */
  async add(letters: readonly Omit<StoredDeadLetter, 'id'>[]): Promise<void> {
    await Promise.all(
      letters.map(({ atMs, store, reason, record }) => {
        const entry = { a: atMs, s: store, w: reason, r: recordText(record) };
        return this.#log.append(Buffer.from(JSON.stringify(entry)));
      }),
    );
    this.#letters += letters.length;
  }

  /** The oldest from an id on. */
  async list(fromId: number, most: number): Promise<StoredDeadLetter[]> {
    const letters: StoredDeadLetter[] = [];
    if (most <= 0) return letters;
    for await (const { id, entry } of entriesOf(this.#log, Math.max(fromId, this.#log.firstPosition))) {
      if (entry === undefined || 'gone' in entry || this.#gone.has(id)) continue;
      const record = decodeRecord(Buffer.from(entry.r));
      if (record.type === 'unreadable') continue;
      letters.push({ id, atMs: entry.a, store: entry.s, reason: entry.w, record });
      if (letters.length >= most) break;
    }
    return letters;
  }

  /** Resolves when it is on the disk that they are gone. */
  async letGo(ids: readonly number[]): Promise<void> {
    const still = new IntervalSet(this.#gone.ranges);
    const gone = new IntervalSet();
    for (const id of ids) if (still.add(id)) gone.add(id);
    if (gone.size === 0) return;
    const id = await this.#log.append(Buffer.from(JSON.stringify({ gone: gone.ranges })));
    for (const [from, to] of gone.ranges) this.#gone.addRange(from, to);
    this.#gone.add(id);
    this.#letters = Math.max(0, this.#letters - gone.size);
  }

  close(): Promise<void> {
    return this.#log.close();
  }
}

interface Entry {
  id: number;
  /** Undefined for what cannot be read. */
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

/** The FormatCheck of the log, including the buffer record in a letter. */
export function unknownLetterFormat(entry: Buffer): string | undefined {
  const { r: record } = jsonFields(entry);
  return typeof record === 'string' ? unknownRecordFormat(Buffer.from(record)) : unknownJsonKind(entry, ['gone']);
}

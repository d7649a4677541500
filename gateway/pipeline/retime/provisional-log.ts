import { existsSync } from 'node:fs';
import { z } from 'zod';
import { asBuffer, ByteReader, ByteWriter, tryParseJson } from '../../../core/base/bytes/index.ts';
import { unknownJsonKind } from '../../../core/base/files/index.ts';
import type { Clock } from '../../../core/base/time/index.ts';
import { type DurableLog, openLog } from '../../../core/base/wal/index.ts';
import { type ClockEra, clockEraSchema } from '../../../core/protocol/index.ts';
import { type Entry, readEntries } from './entries.ts';

/*
 * A log with two kinds of record:
 *
 *   state     JSON, see stateSchema; an era's last one counts
 *   entries   2, the era's key, the number of readings among the entries, then the entries (entries.ts)
 */
const ENTRIES_MARK = 2;
/** Kind 1 is the same, but none of its readings has a receipt. */
const isEntries = (record: Uint8Array): boolean => record[0] === ENTRIES_MARK || record[0] === 1;
const KEY_BYTES_MAX = 256;
const SEGMENT_BYTES = 1_024 * 1_024;
const READ_BYTES = 256 * 1_024;

const stateSchema = z.object({
  era: clockEraSchema,
  origin: z.string(),
  /** The log position at which this clock era's entries begin. */
  from: z.int(),
  /** Readings omitted for lack of space. */
  omitted: z.int(),
  /** Correction progress: the stores reflect this many of the era's clock steps, for the entries below this log position. */
  settled: z.object({ steps: z.int(), below: z.int() }),
  isReleased: z.literal(true).optional(),
});
type State = z.infer<typeof stateSchema>;

/** A clock era (the period between two clock steps) that has entries in the log. */
export interface HeldEra extends State {
  /** The log position after the era's last entries. */
  end: number;
  readings: number;
  bytes: number;
}

export interface ProvisionalLogOptions {
  directory: string;
  clock: Clock;
  /** The log's size limit. One clock era may use only half, which leaves room for the next. */
  bytesMax: number;
}

export const eraKey = ({ run, tag }: Pick<ClockEra, 'run' | 'tag'>): string => `${run}/${tag}`;

/** Keeps a copy of the readings whose timestamps a step of the clock may still correct. Its folder is made on first use. */
export class ProvisionalLog {
  /** By `eraKey`. */
  readonly eras = new Map<string, HeldEra>();
  readonly #options: ProvisionalLogOptions;
  #log: Promise<DurableLog> | undefined;

  constructor(options: ProvisionalLogOptions) {
    this.#options = options;
  }

  async open(): Promise<void> {
    if (existsSync(this.#options.directory)) await this.#recover();
  }

  /**
   * Whether a clock era (the time between clock steps) has used up its space. The check is cheap, so that readings stop costing
   * CPU here if NTP never confirms the clock.
   */
  isFull(era: ClockEra): boolean {
    const held = this.eras.get(eraKey(era));
    return held !== undefined && (held.omitted > 0 || held.bytes >= this.#options.bytesMax / 2);
  }

  /** Resolves once the entries are durable, or counted as omitted. Never rejects. */
  async add(origin: string, era: ClockEra, entries: Uint8Array, readings: number): Promise<HeldEra> {
    const key = eraKey(era);
    const isNew = !this.eras.has(key);
    const held = this.eras.getOrInsertComputed(key, () =>
      heldEra({ era, origin, from: 0, omitted: 0, settled: { steps: 0, below: 0 } }),
    );
    try {
      const log = await this.#opened();
      if (isNew) await this.#begin(held, log);
      if (entries.length > 0 && log.bytes < this.#options.bytesMax) {
        const writer = new ByteWriter(entries.length + KEY_BYTES_MAX);
        writer.byte(ENTRIES_MARK);
        writer.text(key);
        writer.varint(readings);
        writer.bytes(entries);
        noteEntries(held, await log.append(writer.written()), readings, entries.length);
        return held;
      }
    } catch {
      // A full disk must not stop ingestion, so the readings are counted as omitted below. A later clock step reports that count.
    }
    const isFirstOmitted = held.omitted === 0 && readings > 0;
    held.omitted += readings;
    if (isFirstOmitted) await this.save(held).catch(() => {});
    return held;
  }

  async save({ era, origin, from, omitted, settled, isReleased }: State): Promise<void> {
    const state = Buffer.from(JSON.stringify({ era, origin, from, omitted, settled, isReleased }));
    await (await this.#opened()).append(state);
  }

  async release(held: HeldEra): Promise<void> {
    this.eras.delete(eraKey(held.era));
    await this.save({ ...held, isReleased: true });
    await this.#trim(await this.#opened());
  }

  async *entries(held: HeldEra, from: number, below: number): AsyncGenerator<Entry[]> {
    const key = eraKey(held.era);
    for await (const { payload } of this.#records(Math.max(from, held.from), below)) {
      const record = entriesRecord(payload);
      if (record?.key === key) yield readEntries(record.entries);
    }
  }

  /** Whether some of the era's entries may have been unreadable. */
  async isDamaged({ from }: HeldEra): Promise<boolean> {
    return (await this.#opened()).gaps.some(({ toPosition }) => toPosition >= from);
  }

  async close(): Promise<void> {
    const log = await this.#log?.catch(() => undefined);
    for (const held of this.eras.values()) if (held.omitted > 0) await this.save(held).catch(() => {});
    await log?.close();
  }

  /** Starts an era in the log. If space is short, evicts the oldest eras without a clock step, which are least likely to be wrong. */
  async #begin(held: HeldEra, log: DurableLog): Promise<void> {
    held.from = log.nextPosition;
    await this.save(held);
    for (const old of [...this.eras.values()].sort((one, other) => one.from - other.from)) {
      if (log.bytes < (this.#options.bytesMax * 3) / 4 || old === held || old.era.offsetsMs.length > 0) return;
      Object.assign(old, heldEra({ ...old, from: log.nextPosition, omitted: old.omitted + old.readings }));
      await this.save(old);
      await this.#trim(log);
    }
  }

  #trim(log: DurableLog): Promise<void> {
    return log.trim(Math.min(log.nextPosition, ...[...this.eras.values()].map(({ from }) => from)));
  }

  async #recover(): Promise<void> {
    for await (const { position, payload } of this.#records(0, Number.POSITIVE_INFINITY)) {
      const record = entriesRecord(payload);
      if (record !== undefined) {
        const held = this.eras.get(record.key);
        if (held !== undefined) noteEntries(held, position, record.readings, record.entries.length);
        continue;
      }
      const state = tryParseJson(payload, stateSchema);
      if (state === undefined) continue;
      const key = eraKey(state.era);
      const known = this.eras.get(key);
      if (state.isReleased) this.eras.delete(key);
      else this.eras.set(key, known?.from === state.from ? { ...known, ...state } : heldEra(state));
    }
  }

  async *#records(from: number, below: number): AsyncGenerator<{ position: number; payload: Uint8Array }> {
    const log = await this.#opened();
    for (let next = Math.max(from, log.firstPosition); next < below;) {
      const records = await log.read(next, READ_BYTES);
      yield* records.filter(({ position }) => position < below);
      next = (records.at(-1)?.position ?? below) + 1;
    }
  }

  #opened(): Promise<DurableLog> {
    const { directory, clock, bytesMax } = this.#options;
    const segmentBytes = Math.min(SEGMENT_BYTES, Math.floor(bytesMax / 8));
    this.#log ??= openLog({ directory, segmentBytes, checkRecord: unknownProvisionalFormat }, { clock }).catch(
      (error: unknown) => {
        this.#log = undefined;
        throw error;
      },
    );
    return this.#log;
  }
}

/** Describes a log record's format if this version of Lattice does not support it; otherwise returns undefined. */
export function unknownProvisionalFormat(record: Buffer): string | undefined {
  return isEntries(record) ? undefined : unknownJsonKind(record, ['era']);
}

function heldEra(state: State): HeldEra {
  return { ...state, end: 0, readings: 0, bytes: 0 };
}

function noteEntries(held: HeldEra, position: number, readings: number, bytes: number): void {
  held.end = Math.max(held.end, position + 1);
  held.readings += readings;
  held.bytes += bytes;
}

function entriesRecord(payload: Uint8Array): { key: string; readings: number; entries: Buffer } | undefined {
  if (!isEntries(payload)) return undefined;
  const bytes = asBuffer(payload);
  const reader = new ByteReader(bytes, RangeError, 1);
  return { key: reader.text(KEY_BYTES_MAX), readings: reader.varint(), entries: bytes.subarray(reader.at) };
}

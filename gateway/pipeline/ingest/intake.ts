import { parseShardTopic, type StampedReading, shardOfReading } from '../../../core/protocol/index.ts';
import { type Clock, delay } from '../../../core/time/index.ts';
import type { DurableLog } from '../../../core/wal/index.ts';
import type { DedupIndex, Tally } from '../accounting/index.ts';
import { type BufferRecord, encodeRecord, isCounted, type Readable, type RecentRecords } from '../buffer/index.ts';
import type { Taken } from '../retime/index.ts';
import { keyOf } from './classifier.ts';
import {
  type Arrival,
  type Decoded,
  type DecodedRecord,
  Decoder,
  type DecoderOptions,
  type Refusal,
} from './decoder.ts';

const RETRY_MS = 250;

export interface IntakeOptions extends DecoderOptions {
  clock: Clock;
  /** The buffer. */
  log: DurableLog;
  recent?: Pick<RecentRecords, 'note'>;
  /** Throws while the buffer is full. */
  assertRoom?: () => void;
  /** Bytes of a batch that are appended between two checks for room. Default: all. */
  chunkBytes?: number;
  tally: Tally;
  /** Called for each new reading once it is durable. `keptMs`: its receive time, if another gateway owned the shard then. */
  onTaken?: (reading: StampedReading, keptMs: number | undefined) => void;
  /** No timestamp is rejected as being in the future while this is false. Default: always true. */
  knowsTime?: (() => boolean) | undefined;
  /** Keeps an invalid message, which is acknowledged once the result resolves. Never rejects. */
  onRefused: (refusal: Refusal) => unknown;
  /** Called last for a batch of a broker's feed with an era, which is acknowledged once the result resolves. Never rejects. */
  onProvisional?: (origin: string, taken: Taken) => Promise<void>;
}

/** Decodes messages and appends their records to the buffer. */
export class Intake {
  readonly #options: IntakeOptions;
  readonly #decoder: Decoder;
  readonly #stalled = new Map<object, unknown>();
  #takenPosition: number;
  #tieBreak = 0;
  /** A duplicate is not acknowledged before the original is durable. */
  #lastTaken: Promise<void> | undefined;

  /** `takenPosition`: how much of the buffer the dedup index covers. */
  constructor(options: IntakeOptions, takenPosition: number) {
    this.#options = options;
    this.#decoder = new Decoder(options);
    this.#takenPosition = takenPosition;
  }

  get counters(): { received: number; refused: number } {
    return this.#decoder.counters;
  }

  /** The dedup index covers every record below this position. */
  get takenPosition(): number {
    return this.#takenPosition;
  }

  /** The error that keeps a batch waiting, if any. */
  get fault(): unknown {
    return this.#stalled.values().next().value;
  }

  /** Notes a record that was appended elsewhere and that the dedup index already covers. */
  noteKnown(position: number): void {
    this.#takenPosition = Math.max(this.#takenPosition, position + 1);
  }

  /** Call before the shards' messages may be read again. */
  forget(shards: ReadonlySet<number>): void {
    this.#decoder.classifier.forget(shards);
  }

  /** Takes a batch of the feed and `extra` records. Retries until all is durable; rejects when the signal aborts first. */
  async takeBatch(arrivals: readonly Arrival[], signal: AbortSignal, extra: readonly Readable[] = []): Promise<void> {
    const { clock, chunkBytes, onRefused, onProvisional } = this.#options;
    const { records, refusals } = this.#decode(arrivals);
    let left = records.concat(extra.map((record) => ({ record })));
    try {
      while (left.length > 0) {
        const { rest, error } = await this.#append(left, chunkBytes);
        left = rest;
        if (error === undefined) {
          this.#stalled.delete(records);
          continue;
        }
        this.#stalled.set(records, error);
        await delay(clock, RETRY_MS, signal);
        signal.throwIfAborted();
      }
    } finally {
      this.#stalled.delete(records);
    }
    await Promise.all(refusals.map(onRefused));
    const origin = arrivals.find(({ era }) => era !== undefined)?.origin;
    if (origin !== undefined) await onProvisional?.(origin, { records, refusals });
  }

  /** Takes a message of the MQTT session, received now or at `keptMs`. Rejects if it has to be delivered again. */
  async take(deliveredTopic: string, payload: Uint8Array, keptMs?: number, tieBreak = ++this.#tieBreak): Promise<void> {
    const topic = parseShardTopic(deliveredTopic)?.topic ?? deliveredTopic;
    if (!topic.startsWith('mesh/')) return;
    const isLive = keptMs === undefined;
    const refusals = await this.takeOne({
      ...{ topic, payload, receivedMs: Math.round(keptMs ?? this.#options.clock.wallMs()), tieBreak },
      ...{ account: '', isLive, isInherited: !isLive, mayBeReplay: false, counts: undefined },
    });
    await Promise.all(refusals.map(this.#options.onRefused));
  }

  /** One attempt. Resolves with the refusals, which the caller has to keep. `nowMs` replaces the clock in judging `ts`. */
  async takeOne(arrival: Arrival, nowMs?: number): Promise<Refusal[]> {
    const { records, refusals } = this.#decode([arrival], nowMs);
    if (records.length > 0) {
      const taken = this.#append(records).then(({ error }) => {
        if (this.#lastTaken === taken) this.#lastTaken = undefined;
        if (error === undefined) return;
        this.forget(
          new Set(records.flatMap(({ record }) => (record.type === 'reading' ? shardOfReading(record.reading) : []))),
        );
        throw error;
      });
      this.#lastTaken = taken;
    }
    await this.#lastTaken;
    return refusals;
  }

  #decode(arrivals: readonly Arrival[], nowMs?: number): Decoded {
    const { clock, knowsTime } = this.#options;
    return this.#decoder.decode(
      arrivals,
      nowMs ?? (knowsTime?.() === false ? Number.POSITIVE_INFINITY : clock.wallMs()),
    );
  }

  /** Appends about `bytesMax` of the records, of which there is at least one. `rest`: those that are not in the buffer. */
  async #append(
    records: DecodedRecord[],
    bytesMax = Number.POSITIVE_INFINITY,
  ): Promise<{ rest: DecodedRecord[]; error: unknown }> {
    const { log, assertRoom } = this.#options;
    try {
      assertRoom?.();
    } catch (error) {
      return { rest: records, error };
    }
    const done = Promise.withResolvers<void>();
    const failed: DecodedRecord[] = [];
    let error: unknown;
    let waiting = 1;
    const countDown = (): void => {
      if (--waiting === 0) done.resolve();
    };
    let count = 0;
    for (let total = 0; count < records.length && total < bytesMax; count++) {
      const decoded = records[count] as DecodedRecord;
      const bytes = encodeRecord(decoded.record);
      if (decoded.timed !== undefined) decoded.bytes = bytes;
      total += bytes.length;
      waiting++;
      const durable = (position: number): void => {
        countDown();
        this.#appended(decoded, position, bytes.length);
      };
      const refused = (cause: unknown): void => {
        failed.push(decoded);
        error = cause;
        countDown();
      };
      log.appendFor({ durable, refused }, bytes);
    }
    countDown();
    await done.promise;
    return { rest: failed.concat(records.slice(count)), error };
  }

  #appended({ record, keptMs }: DecodedRecord, position: number, bytes: number): void {
    this.#options.recent?.note(position, record, bytes);
    this.#options.observer?.buffered(record, position);
    const isNew = noteRecord(this.#options, record);
    if (isNew && record.type === 'reading') this.#options.onTaken?.(record.reading, keptMs);
    this.noteKnown(position);
  }
}

/** Feeds a buffer record to the account, also during recovery. Returns whether it is a reading that was not known. */
export function noteRecord(
  { dedupIndex, tally }: { dedupIndex: DedupIndex; tally: Tally },
  record: BufferRecord,
): boolean {
  if (record.type === 'gap') {
    const { site, device, gap } = record;
    dedupIndex.declareDropped({ site, device, boot: gap.boot }, gap.fromSeq, gap.toSeq);
  }
  if (!isCounted(record)) return false;
  const key = keyOf(record.reading);
  if (key !== undefined) return dedupIndex.take(key) || !dedupIndex.has(key);
  if (!record.reading.isPlain) tally.takeUnnumbered();
  return true;
}

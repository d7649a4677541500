import { z } from 'zod';
import { asBuffer, ByteWriter, tryParseJson } from '../../../core/base/bytes/index.ts';
import { unknownJsonKind } from '../../../core/base/files/index.ts';
import type { RecordRun } from '../../../core/base/wal/index.ts';
import {
  type Gap,
  gapSchema,
  type Health,
  healthSchema,
  isProbe,
  type LinkGap,
  linkGapSchema,
  type StampedReading,
  TIME_QUALITIES,
} from '../../../core/protocol/index.ts';
import { DeviceRow, ReadingBatch } from '../../series/index.ts';
import {
  decodeGap,
  decodeReading,
  encodeGap,
  GAP_MARK,
  READING_MARK,
  RECEIPT_MARK,
  writeReadingAt,
} from './compact.ts';

/** A record that stays on disk until the store has it. */
export type BufferRecord =
  | { type: 'reading'; reading: StampedReading }
  | { type: 'gap'; site: string; device: string; atMs: number; gap: Gap }
  | { type: 'health'; site: string; health: Health }
  | { type: 'linkgap'; site: string; gap: LinkGap }
  /** Bytes with a valid checksum that this version cannot decode; kept so that they can be reported. */
  | { type: 'unreadable'; bytes: Uint8Array };

export type Readable = Exclude<BufferRecord, { type: 'unreadable' }>;

export function isCounted(record: BufferRecord): record is Extract<BufferRecord, { type: 'reading' }> {
  return record.type === 'reading' && !isProbe(record.reading.device);
}

/** The JSON form, used for display and for rare records. A buffer may hold any record in it. */
const stored = z.union([
  z.object({
    r: z.tuple([
      z.string(),
      z.string(),
      z.string().nullable(),
      z.int().nullable(),
      z.int(),
      z.enum(TIME_QUALITIES),
      z.int().nullish(),
    ]),
    m: z.record(z.string(), z.union([z.number(), z.boolean(), z.string()])),
    e: z.object({ after: z.string(), device: z.string(), receivedMs: z.int().optional() }).optional(),
  }),
  z.object({ g: z.tuple([z.string(), z.string(), z.int()]), gap: gapSchema }),
  z.object({ h: z.string(), health: healthSchema }),
  z.object({ l: z.string(), linkGap: linkGapSchema }),
]);

/** Readings and gaps use the compact format, and other records JSON. */
export function encodeRecord(record: Readable): Uint8Array {
  if (record.type === 'gap') return encodeGap(record);
  if (record.type !== 'reading' || record.reading.tsMs < 0) return Buffer.from(recordText(record));
  const { reading } = record;
  const batch = new ReadingBatch();
  batch.append(new DeviceRow(reading.site, reading.device).shapeOf(reading.metrics), reading);
  return encodeRecords(batch, []).bytes;
}

const writer = new ByteWriter();

/** Encodes the readings of a batch and then `others`, which must not be readings. */
export function encodeRecords(batch: ReadingBatch, others: readonly Readable[]): RecordRun {
  const offsets = new Uint32Array(batch.count + others.length + 1);
  writer.reset();
  for (let index = 0; index < batch.count; index++) {
    if ((batch.tsMs[index] as number) >= 0) writeReadingAt(writer, batch, index);
    else writer.bytes(encodeRecord({ type: 'reading', reading: batch.reading(index) }));
    offsets[index + 1] = writer.at;
  }
  for (const [at, record] of others.entries()) {
    writer.bytes(encodeRecord(record));
    offsets[batch.count + at + 1] = writer.at;
  }
  return { bytes: writer.copy(), offsets };
}

/** Encodes a record as JSON, which decodeRecord can read too. */
export function recordText(record: Readable): string {
  return JSON.stringify(toStored(record));
}

/** Names the record's format if this version does not know it. A malformed record of a known kind decodes as `unreadable`. */
export function unknownRecordFormat(record: Buffer): string | undefined {
  if (record[0] === READING_MARK || record[0] === GAP_MARK || record[0] === RECEIPT_MARK) return undefined;
  return unknownJsonKind(record, ['r', 'g', 'h', 'l']);
}

export function decodeRecord(bytes: Uint8Array): BufferRecord {
  try {
    if (bytes[0] === READING_MARK || bytes[0] === RECEIPT_MARK)
      return { type: 'reading', reading: decodeReading(asBuffer(bytes)) };
    if (bytes[0] === GAP_MARK) return { type: 'gap', ...decodeGap(asBuffer(bytes)) };
  } catch {
    return { type: 'unreadable', bytes };
  }
  const value = tryParseJson(bytes, stored);
  if (value === undefined) return { type: 'unreadable', bytes };
  if ('r' in value) {
    const [site, device, boot, seq, tsMs, timeQuality, tieBreak] = value.r;
    const reading = {
      site,
      device,
      boot: boot ?? undefined,
      seq: seq ?? undefined,
      tsMs,
      timeQuality,
      tieBreak: tieBreak ?? undefined,
      metrics: value.m,
      receipt: value.e,
    };
    return { type: 'reading', reading };
  }
  if ('g' in value) {
    const [site, device, atMs] = value.g;
    return { type: 'gap', site, device, atMs, gap: value.gap };
  }
  if ('l' in value) return { type: 'linkgap', site: value.l, gap: value.linkGap };
  return { type: 'health', site: value.h, health: value.health };
}

function toStored(record: Readable): z.input<typeof stored> {
  switch (record.type) {
    case 'reading': {
      const { site, device, boot, seq, tsMs, timeQuality, tieBreak, metrics, receipt } = record.reading;
      return {
        r: [site, device, boot ?? null, seq ?? null, tsMs, timeQuality, tieBreak ?? null],
        m: metrics,
        e: receipt,
      };
    }
    case 'gap':
      return { g: [record.site, record.device, record.atMs], gap: record.gap };
    case 'health':
      return { h: record.site, health: record.health };
    case 'linkgap':
      return { l: record.site, linkGap: record.gap };
  }
}

import { ByteReader, type ByteWriter } from '../../../core/base/bytes/index.ts';
import { DISAGREEMENT_MS, PLAUSIBLE_SINCE_MS } from '../../../core/base/time/index.ts';
import type { RecordRun } from '../../../core/base/wal/index.ts';
import type { ClockEra, StampedReading } from '../../../core/protocol/index.ts';
import { decodeRecord } from '../buffer/index.ts';

/** A record whose timestamp depends on a broker's clock during one era (the period between two clock steps). */
export type Entry =
  /** A reading whose timestamp is the broker's receive time, or is derived from it. */
  | { kind: 'received'; reading: StampedReading }
  /** A reading from a device that syncs to a time server, perhaps the mesh. `leadMs`: its timestamp minus the receive time. */
  | { kind: 'synced'; reading: StampedReading; leadMs: number }
  /** A reading from a synced device that arrived after the era's closing clock step, but is still stamped with the earlier time. */
  | { kind: 'late'; reading: StampedReading }
  /** A dead letter whose timestamp seemed to be in the future. */
  | { kind: 'refused'; receivedMs: number; tieBreak: number };

export const KINDS = { received: 0, synced: 1, late: 2, refused: 3 } as const;

/** How long after a clock step a device may still stamp readings with the time from before the step. */
export const FOLLOWER_LAG_MS_MAX = 15 * 60_000;

/** Whether timestamps from this clock era (the period between two clock steps) are wrong, or may turn out to be. */
export function isProvisional({ isOpen, offsetsMs, fromMs }: ClockEra): boolean {
  return isOpen || offsetsMs.length > 0 || fromMs < PLAUSIBLE_SINCE_MS;
}

/** Finds the clock era in which a message was received; undefined if the broker's clock is trusted, as on a site with NTP. */
export function eraOf(
  eras: readonly ClockEra[] | undefined,
  eraTag: number | undefined,
  receivedMs: number,
): ClockEra | undefined {
  const era = eras?.find(({ tag }) => tag === eraTag);
  // Ignores an era that began after the message: era tags are reused, and the message may have waited long in the journal.
  if (era === undefined || receivedMs < era.fromMs - DISAGREEMENT_MS) return undefined;
  return isProvisional(era) || (era.stepMs && receivedMs - era.fromMs < FOLLOWER_LAG_MS_MAX) ? era : undefined;
}

/** Whether a device's timestamp most likely comes from a clock that has not yet followed the clock step that began this era. */
export function isOnEarlierClock(
  { tsMs, timeQuality, seq, boot }: Pick<StampedReading, 'tsMs' | 'timeQuality' | 'seq' | 'boot'>,
  receivedMs: number,
  { stepMs, fromMs, earliestMs }: ClockEra,
): boolean {
  if (stepMs === undefined || timeQuality !== 'sync' || seq === undefined || boot === undefined) return false;
  const steppedMs = tsMs + stepMs;
  return (
    receivedMs - fromMs < FOLLOWER_LAG_MS_MAX &&
    steppedMs >= earliestMs &&
    steppedMs <= receivedMs + DISAGREEMENT_MS &&
    Math.abs(steppedMs - receivedMs) < Math.abs(tsMs - receivedMs)
  );
}

/** Encodes an entry as a kind byte, then `leadMs` as an f64 (only for `synced`), then the length-prefixed buffer record. */
export function writeReadingEntry(
  writer: ByteWriter,
  kind: number,
  leadMs: number,
  { bytes, offsets }: RecordRun,
  index: number,
): void {
  const start = offsets[index] as number;
  const end = offsets[index + 1] as number;
  writer.byte(kind);
  if (kind === KINDS.synced) writer.finite(leadMs);
  writer.varint(end - start);
  writer.range(bytes, start, end);
}

export function writeRefusedEntry(writer: ByteWriter, receivedMs: number, tieBreak: number): void {
  writer.byte(KINDS.refused);
  writer.finite(receivedMs);
  writer.finite(tieBreak);
}

export function readEntries(bytes: Buffer): Entry[] {
  const reader = new ByteReader(bytes, RangeError);
  const entries: Entry[] = [];
  while (reader.hasMore) {
    const kind = reader.byte();
    if (kind === KINDS.refused) {
      entries.push({ kind: 'refused', receivedMs: reader.finite(), tieBreak: reader.finite() });
      continue;
    }
    const leadMs = kind === KINDS.synced ? reader.finite() : undefined;
    const record = decodeRecord(reader.sized());
    if (record.type !== 'reading') continue;
    const { reading } = record;
    if (leadMs !== undefined) entries.push({ kind: 'synced', reading, leadMs });
    else entries.push({ kind: kind === KINDS.late ? 'late' : 'received', reading });
  }
  return entries;
}

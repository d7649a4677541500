import type { EncryptionKey } from '../files/index.ts';
import { encodeFrame, FRAME_HEADER_BYTES } from './frame.ts';
import type { RecordRun } from './types.ts';

/** A record, or runs of records that are written atomically. */
export type Appended = Uint8Array | readonly RecordRun[];

const TWO_POW_32 = 4_294_967_296;

export function recordsIn(appended: Appended): number {
  return appended instanceof Uint8Array ? 1 : appended.reduce((sum, { offsets }) => sum + offsets.length - 1, 0);
}

export function runBytes({ offsets }: RecordRun): number {
  return (offsets.at(-1) as number) - (offsets[0] as number);
}

export function frameBytesOf(appended: Appended, frameOverhead: number): number {
  if (appended instanceof Uint8Array) return frameOverhead + appended.length;
  return appended.reduce((sum, run) => sum + runBytes(run), frameOverhead * recordsIn(appended));
}

/** CRC-32 tables for four bytes at a time (Kounavis and Berry 2005). */
const CRC = new Int32Array(4 * 256);
for (let byte = 0; byte < CRC.length; byte++) {
  let crc = byte < 256 ? byte : (CRC[byte - 256] as number);
  for (let bit = 0; bit < 8; bit++) crc = (crc >>> 1) ^ (crc & 1 ? 0xedb8_8320 : 0);
  CRC[byte] = crc;
}

function crcOfWord(crc: number, word: number): number {
  const mixed = crc ^ word;
  return (
    (CRC[768 + (mixed & 255)] as number) ^
    (CRC[512 + ((mixed >>> 8) & 255)] as number) ^
    (CRC[256 + ((mixed >>> 16) & 255)] as number) ^
    (CRC[mixed >>> 24] as number)
  );
}

/**
 * As `encodeFrame` for each record of the run. Plain frames are copied and checksummed in one pass, because a view and a call into zlib
 * cost several times as much as the CRC of a small record.
 */
export function encodeRun(
  into: Buffer,
  offset: number,
  marker: number,
  first: number,
  { bytes, offsets }: RecordRun,
  key?: EncryptionKey,
): number {
  const source = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const target = new DataView(into.buffer, into.byteOffset, into.length);
  let at = offset;
  for (let index = 0; index + 1 < offsets.length; index++) {
    let from = offsets[index] as number;
    const to = offsets[index + 1] as number;
    const position = first + index;
    if (key !== undefined) {
      at = encodeFrame(into, at, marker, position, bytes.subarray(from, to), key);
      continue;
    }
    const frame = at;
    const high = Math.floor(position / TWO_POW_32);
    target.setInt32(frame, marker, true);
    target.setInt32(frame + 8, to - from, true);
    target.setInt32(frame + 12, position, true);
    target.setInt32(frame + 16, high, true);
    let crc = crcOfWord(crcOfWord(crcOfWord(~marker, to - from), position | 0), high);
    for (at += FRAME_HEADER_BYTES; from + 4 <= to; from += 4, at += 4) {
      const word = source.getInt32(from, true);
      target.setInt32(at, word, true);
      crc = crcOfWord(crc, word);
    }
    for (; from < to; from++) {
      const byte = source.getUint8(from);
      target.setUint8(at++, byte);
      crc = (crc >>> 8) ^ (CRC[(crc ^ byte) & 255] as number);
    }
    target.setInt32(frame + 4, ~crc, true);
  }
  return at;
}

import { crc32 } from 'node:zlib';
import { CIPHER_OVERHEAD_BYTES, type EncryptionKey } from '../files/index.ts';

/*
 * A segment file is a header followed by frames. Numbers are little-endian.
 *
 *   header  0 magic (8)   8 version u32   12 marker u32   16 base position u64   24 zero u32   28 CRC of 0..27 u32
 *   frame   0 marker u32   4 CRC of 8..end u32   8 payload bytes u32   12 position u64   20 payload
 *
 * The marker is a random number per log. It starts every frame, so a reader can resynchronise after damage, and seeds every CRC,
 * so frame-like bytes in a payload are never mistaken for a frame.
 *
 * An encrypted segment has version 2, and a prefix of the key id in place of the zero. Each payload is one AES-GCM message that
 * also authenticates the marker and position. The position's top bit flags encryption, because a frame must be readable without
 * the header.
 */
export const SEGMENT_HEADER_BYTES = 32;
export const FRAME_HEADER_BYTES = 20;
const PLAIN_VERSION = 1;
const ENCRYPTED_VERSION = 2;
export const FORMAT_VERSIONS = [PLAIN_VERSION, ENCRYPTED_VERSION];

const MAGIC = Buffer.from('LATTLOG\n', 'latin1');
const TWO_POW_32 = 4_294_967_296;
const FLAG_OFFSET = 19;
const ENCRYPTED_FLAG = 0x80;
const context = Buffer.alloc(12);

export interface SegmentHeader {
  version: number;
  marker: number;
  base: number;
  /** Set for an encrypted segment. */
  keyId: Buffer | undefined;
}

export function encodeSegmentHeader(base: number, marker: number, key?: EncryptionKey): Buffer {
  const header = Buffer.alloc(SEGMENT_HEADER_BYTES);
  MAGIC.copy(header);
  header.writeUInt32LE(key === undefined ? PLAIN_VERSION : ENCRYPTED_VERSION, 8);
  header.writeUInt32LE(marker, 12);
  writePosition(header, 16, base);
  key?.id.copy(header, 24, 0, 4);
  header.writeUInt32LE(crc32(header.subarray(0, 28)), 28);
  return header;
}

export function decodeSegmentHeader(bytes: Buffer): SegmentHeader | undefined {
  if (bytes.length < SEGMENT_HEADER_BYTES || !bytes.subarray(0, 8).equals(MAGIC)) return undefined;
  if (crc32(bytes.subarray(0, 28)) !== bytes.readUInt32LE(28)) return undefined;
  const version = bytes.readUInt32LE(8);
  const keyId = version === ENCRYPTED_VERSION ? bytes.subarray(24, 28) : undefined;
  return { version, marker: bytes.readUInt32LE(12), base: readPosition(bytes, 16), keyId };
}

/** The bytes that a frame adds to its record. */
export function frameOverheadOf(key: EncryptionKey | undefined): number {
  return key === undefined ? FRAME_HEADER_BYTES : FRAME_HEADER_BYTES + CIPHER_OVERHEAD_BYTES;
}

/** Returns the offset after the frame. */
export function encodeFrame(
  into: Buffer,
  offset: number,
  marker: number,
  position: number,
  payload: Uint8Array,
  key?: EncryptionKey,
): number {
  const end = offset + frameOverheadOf(key) + payload.length;
  into.writeUInt32LE(marker, offset);
  into.writeUInt32LE(end - offset - FRAME_HEADER_BYTES, offset + 8);
  writePosition(into, offset + 12, position);
  if (key === undefined) into.set(payload, offset + FRAME_HEADER_BYTES);
  else {
    into[offset + FLAG_OFFSET] = ENCRYPTED_FLAG;
    key.encryptInto(into, offset + FRAME_HEADER_BYTES, payload, contextOf(marker, position));
  }
  into.writeUInt32LE(crc32(into.subarray(offset + 8, end), marker), offset + 4);
  return end;
}

/**
 * The length of the valid frame at the offset, or 0 if it is invalid. If the buffer is too short, returns minus the bytes needed,
 * which a damaged length field may make huge.
 */
export function frameBytesAt(bytes: Buffer, offset: number, end: number, marker: number): number {
  if (end - offset < FRAME_HEADER_BYTES) return -FRAME_HEADER_BYTES;
  if (bytes.readUInt32LE(offset) !== marker) return 0;
  const total = FRAME_HEADER_BYTES + bytes.readUInt32LE(offset + 8);
  if (total > end - offset) return -total;
  return crc32(bytes.subarray(offset + 8, offset + total), marker) === bytes.readUInt32LE(offset + 4) ? total : 0;
}

export function framePositionAt(bytes: Buffer, offset: number): number {
  return bytes.readUInt32LE(offset + 12) + (bytes.readUInt32LE(offset + 16) & 0x7fff_ffff) * TWO_POW_32;
}

export function isEncryptedFrame(bytes: Buffer, offset: number): boolean {
  return bytes[offset + FLAG_OFFSET] === ENCRYPTED_FLAG;
}

/** The record in a valid frame; undefined if it fails authentication. */
export function frameRecordAt(bytes: Buffer, offset: number, length: number, key?: EncryptionKey): Buffer | undefined {
  const payload = bytes.subarray(offset + FRAME_HEADER_BYTES, offset + length);
  if (key === undefined) return payload;
  return key.decrypt(payload, contextOf(bytes.readUInt32LE(offset), framePositionAt(bytes, offset)));
}

function contextOf(marker: number, position: number): Buffer {
  context.writeUInt32LE(marker, 0);
  writePosition(context, 4, position);
  return context;
}

/**
 * The offset of the next valid frame after damage, or -1. Its position must be from `expected` to below `limit`, and skip no more
 * records than the damaged bytes could hold.
 */
export function resync(
  bytes: Buffer,
  offset: number,
  end: number,
  marker: number,
  expected: number,
  limit: number,
): number {
  // Usually only the payload is damaged, and the length still leads to the next frame without scanning.
  if (end - offset >= FRAME_HEADER_BYTES) {
    const next = offset + FRAME_HEADER_BYTES + bytes.readUInt32LE(offset + 8);
    const isGood = expected + 1 < limit && frameBytesAt(bytes, next, end, marker) > 0;
    if (isGood && framePositionAt(bytes, next) === expected + 1) return next;
  }
  const needle = Buffer.alloc(4);
  needle.writeUInt32LE(marker);
  const haystack = bytes.subarray(0, end);
  for (let at = haystack.indexOf(needle, offset); at !== -1; at = haystack.indexOf(needle, at + 1)) {
    if (frameBytesAt(bytes, at, end, marker) <= 0) continue;
    const position = framePositionAt(bytes, at);
    const lost = position - expected;
    if (lost >= 0 && position < limit && lost * FRAME_HEADER_BYTES <= at - offset) return at;
  }
  return -1;
}

/**
 * Recovers the marker of a segment with a damaged header: from a valid frame that is followed by the same marker, or from a valid
 * first frame at the base position.
 */
export function findMarker(bytes: Buffer, end: number, base: number): number | undefined {
  for (let offset = SEGMENT_HEADER_BYTES; offset + FRAME_HEADER_BYTES <= end; offset++) {
    const marker = bytes.readUInt32LE(offset);
    const next = offset + FRAME_HEADER_BYTES + bytes.readUInt32LE(offset + 8);
    const isFirst = offset === SEGMENT_HEADER_BYTES && framePositionAt(bytes, offset) === base;
    const isFollowed = next + 4 <= end && bytes.readUInt32LE(next) === marker;
    if (marker === 0 || !(isFirst || isFollowed)) continue;
    if (frameBytesAt(bytes, offset, end, marker) > 0) return marker;
  }
  return undefined;
}

function writePosition(into: Buffer, offset: number, position: number): void {
  into.writeUInt32LE(position % TWO_POW_32, offset);
  into.writeUInt32LE(Math.floor(position / TWO_POW_32), offset + 4);
}

function readPosition(bytes: Buffer, offset: number): number {
  return bytes.readUInt32LE(offset) + bytes.readUInt32LE(offset + 4) * TWO_POW_32;
}

import { crc32 } from 'node:zlib';
import { correctBit } from '../bytes/index.ts';
import { FRAME_HEADER_BYTES, frameBytesAt } from './frame.ts';

/** Corrects an invalid frame in place if one flipped bit explains it. Returns whether it is valid now. */
export function correctFrame(bytes: Buffer, offset: number, marker: number): boolean {
  if (offset + FRAME_HEADER_BYTES > bytes.length) return false;
  const isMarked = bytes.readUInt32LE(offset) === marker;
  // Try each bit of the marker, or else of the length: the CRC does not cover the marker, and needs the right length.
  const field = isMarked ? offset + 8 : offset;
  const found = bytes.readInt32LE(field);
  for (let bit = 0; bit < 32; bit++) {
    bytes.writeInt32LE(found ^ (1 << bit), field);
    if (frameBytesAt(bytes, offset, bytes.length, marker) > 0) return true;
  }
  bytes.writeInt32LE(found, field);
  const end = offset + FRAME_HEADER_BYTES + bytes.readUInt32LE(offset + 8);
  if (!isMarked || end > bytes.length) return false;
  const covered = bytes.subarray(offset + 8, end);
  if (!correctBit(covered, crc32(covered, marker) ^ bytes.readUInt32LE(offset + 4))) return false;
  bytes.writeUInt32LE(crc32(covered, marker), offset + 4);
  return frameBytesAt(bytes, offset, bytes.length, marker) > 0;
}

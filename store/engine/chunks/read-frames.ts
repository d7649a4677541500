import { readSync } from 'node:fs';
import { crc32 } from 'node:zlib';
import { ENCRYPTED_FRAME_MAGIC, Entries, FOOTER_BYTES, FOOTER_MAGIC, FRAME_MAGIC, HEADER_BYTES } from './frame.ts';

/** Undefined on a short read or a disk error. */
export function readAt(file: number, offset: number, length: number, scratch?: Buffer): Buffer | undefined {
  const into = scratch && length <= scratch.length ? scratch.subarray(0, length) : Buffer.allocUnsafeSlow(length);
  try {
    for (let filled = 0; filled < length;) {
      const bytes = readSync(file, into, filled, length - filled, offset + filled);
      if (bytes === 0) return undefined;
      filled += bytes;
    }
  } catch {
    return undefined;
  }
  return into;
}

/** The frame at an offset, if it is intact. */
export function readFrame(file: number, offset: number, size: number): Buffer | undefined {
  const header = readAt(file, offset, HEADER_BYTES);
  if (header === undefined || ![FRAME_MAGIC, ENCRYPTED_FRAME_MAGIC].includes(header.readUInt32LE(0))) return undefined;
  const bytes = HEADER_BYTES + header.readUInt32LE(8);
  const frame = offset + bytes <= size ? readAt(file, offset, bytes) : undefined;
  return frame !== undefined && crc32(frame.subarray(8)) === frame.readUInt32LE(4) ? frame : undefined;
}

export function readFooter(file: number, size: number): Buffer | undefined {
  const footer = size < FOOTER_BYTES ? undefined : readAt(file, size - FOOTER_BYTES, FOOTER_BYTES);
  return footer?.readUInt32LE(0) === FOOTER_MAGIC ? footer : undefined;
}

/** The index and the footer, if they are intact. */
export function readTail(file: number, size: number): Buffer | undefined {
  const footer = readFooter(file, size);
  if (footer === undefined || !endsAt(footer, size)) return undefined;
  const offset = footer.readDoubleLE(16);
  const tail = Number.isInteger(offset) && offset >= 0 ? readAt(file, offset, size - offset) : undefined;
  return tail !== undefined && isIntactTail(tail) ? tail : undefined;
}

export function isIntactTail(tail: Buffer): boolean {
  const end = tail.length - FOOTER_BYTES;
  return (
    end >= 0 && tail.readUInt32LE(end) === FOOTER_MAGIC && crc32(tail.subarray(0, end)) === tail.readUInt32LE(end + 4)
  );
}

function endsAt(footer: Buffer, size: number): boolean {
  return footer.readDoubleLE(16) + footer.readUInt32LE(8) * HEADER_BYTES + FOOTER_BYTES === size;
}

/** Recovers the index by scanning for frame magic numbers. It is complete if the frames are contiguous up to the old index. */
export function scanFrames(file: number, size: number): { entries: Entries; isComplete: boolean } {
  const headers: Buffer[] = [];
  let end = 0;
  let hasHole = false;
  for (let offset = 0; offset + HEADER_BYTES <= size;) {
    const frame = readFrame(file, offset, size);
    if (frame !== undefined) {
      const header = Buffer.from(frame.subarray(0, HEADER_BYTES));
      header.writeDoubleLE(offset, 0);
      headers.push(header);
      hasHole ||= offset !== end;
      end = offset + frame.length;
    }
    offset = frame === undefined ? offset + 8 : end;
  }
  const footer = readFooter(file, size);
  const isAtIndex =
    (footer !== undefined && endsAt(footer, size) && footer.readDoubleLE(16) === end) ||
    (headers[0] !== undefined && readAt(file, end, HEADER_BYTES)?.equals(headers[0]) === true);
  return { entries: new Entries(new Uint8Array(Buffer.concat(headers))), isComplete: isAtIndex && !hasHole };
}

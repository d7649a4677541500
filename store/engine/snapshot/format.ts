import { HEADER_BYTES } from '../chunks/frame.ts';

/*
 * A snapshot copies a chunk file in pieces, each a sequence of frames (a chunk's header and payload). Payloads are decrypted, and each
 * header's first eight bytes (its file offset, in the index) are zeroed, so that a piece depends on neither the encryption key nor its
 * position in the file. An unreadable chunk has an empty payload.
 */
export function encodeFrame(entry: Buffer, packed: Uint8Array = new Uint8Array(0)): Uint8Array[] {
  const header = Buffer.from(entry).fill(0, 0, 8);
  header.writeUInt32LE(packed.length, 8);
  return [header, packed];
}

export function* framesIn(piece: Buffer): Generator<[header: Buffer, packed: Buffer | undefined]> {
  for (let at = 0; at < piece.length;) {
    const [start, bytes] = [at + HEADER_BYTES, piece.readUInt32LE(at + 8)];
    yield [Buffer.from(piece.subarray(at, start)), bytes > 0 ? piece.subarray(start, start + bytes) : undefined];
    at = start + bytes;
  }
}

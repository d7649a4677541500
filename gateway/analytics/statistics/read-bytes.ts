import { ByteReader } from '../../../core/base/bytes/index.ts';

/** Decodes a binary CRDT value, which `read` must consume entirely. Undefined if invalid, as when another Lattice version wrote it. */
export function readBytes<T>(value: unknown, read: (reader: ByteReader) => T): T | undefined {
  if (!(value instanceof Uint8Array)) return undefined;
  const reader = new ByteReader(Buffer.from(value.buffer, value.byteOffset, value.byteLength), RangeError);
  try {
    const made = read(reader);
    reader.expectEnd();
    return made;
  } catch (error) {
    if (error instanceof RangeError) return undefined;
    throw error;
  }
}

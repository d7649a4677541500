import { ByteReader } from '../../../core/bytes/index.ts';

/** What `read` makes of a value of the shared state, all of it; undefined when it is none: another version may have written it. */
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

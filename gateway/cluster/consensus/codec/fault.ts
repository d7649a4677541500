import { asBuffer, ByteReader } from '../../../../core/base/bytes/index.ts';
import { LatticeError } from '../../../../core/base/errors/index.ts';

export function codecFault(detail: string): LatticeError {
  return new LatticeError('PEER_FRAME_INVALID', detail);
}

/** Decodes the whole buffer. Throws PEER_FRAME_INVALID if it is malformed, truncated or has trailing bytes. */
export function decodeWhole<T>(bytes: Uint8Array, read: (reader: ByteReader) => T): T {
  const reader = new ByteReader(asBuffer(bytes), codecFault);
  const value = read(reader);
  reader.expectEnd();
  return value;
}

import { ByteReader, ByteWriter } from '../../../core/bytes/index.ts';
import { LatticeError } from '../../../core/errors/index.ts';
import { readVector, writeVector } from './codec/index.ts';
import type { VersionVector } from './core/index.ts';

/**
 * Encodes the version that a client has seen as a token for its next request. Any gateway then responds only after catching up to
 * it, which gives read-your-writes and monotonic reads (Terry et al. 1994, "Session guarantees for weakly consistent replicated
 * data").
 */
export function encodeVersion(vector: VersionVector): string {
  const writer = new ByteWriter();
  writeVector(writer, vector);
  return writer.written().toString('base64url');
}

/** Throws STATE_VALUE_INVALID. */
export function decodeVersion(token: string): VersionVector {
  const reader = new ByteReader(Buffer.from(token, 'base64url'), fault);
  const vector = readVector(reader, fault);
  reader.expectEnd();
  return vector;
}

function fault(detail: string): LatticeError {
  return new LatticeError('STATE_VALUE_INVALID', `Invalid version token: ${detail}`);
}

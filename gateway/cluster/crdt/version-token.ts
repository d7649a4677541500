import { ByteReader, ByteWriter } from '../../../core/bytes/index.ts';
import { LatticeError } from '../../../core/errors/index.ts';
import { readVector, writeVector } from './codec/index.ts';
import type { VersionVector } from './core/index.ts';

/**
 * What a client has seen, as a text that it hands back with its next request, to whichever gateway: that one answers once it has seen as
 * much. So a client reads its own writes, and never reads older things after newer ones (Terry et al. 1994, "Session guarantees for weakly
 * consistent replicated data").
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

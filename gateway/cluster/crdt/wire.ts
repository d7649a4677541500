import { deflateRawSync, inflateRawSync } from 'node:zlib';
import { LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import { decodeMessage, encodeMessage, type SyncMessage } from './sync/index.ts';

/** Maximum message size, both compressed and inflated. */
export const SYNC_BYTES_MAX = 256 * 1024 * 1024;
/** Smaller messages are not worth compressing. */
const DEFLATE_BYTES_MIN = 512;
const PLAIN = 0;
const DEFLATED = 1;

/**
 * Encodes and compresses a message. One larger than `inlineBytesMax` is returned uncompressed, for the caller to deflate
 * asynchronously and pass to packLarge().
 */
export function packMessage(
  message: SyncMessage,
  inlineBytesMax: number,
  deflateBytesMin = DEFLATE_BYTES_MIN,
): Buffer | { large: Buffer } {
  const bytes = encodeMessage(message);
  if (bytes.length > inlineBytesMax) return { large: bytes };
  if (bytes.length < deflateBytesMin) return Buffer.concat([Buffer.of(PLAIN), bytes]);
  return packLarge(deflateRawSync(bytes, { level: 3 }));
}

export function packLarge(deflated: Buffer): Buffer {
  return Buffer.concat([Buffer.of(DEFLATED), deflated]);
}

/** Throws STATE_DELTA_INVALID. */
export function unpackMessage(packed: Buffer): SyncMessage {
  const body = packed.subarray(1);
  switch (packed[0]) {
    case PLAIN:
      return decodeMessage(body);
    case DEFLATED:
      return decodeMessage(inflate(body));
    default:
      throw new LatticeError('STATE_DELTA_INVALID', 'Unknown message type.');
  }
}

function inflate(body: Buffer): Buffer {
  try {
    return inflateRawSync(body, { maxOutputLength: SYNC_BYTES_MAX });
  } catch (cause) {
    throw new LatticeError('STATE_DELTA_INVALID', `${messageOf(cause)}.`, { cause });
  }
}

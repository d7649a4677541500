import zlib from 'node:zlib';
import { linkProtocolError } from './protocol.ts';

/** The numbers are part of the wire format. */
export const CODECS = { none: 0, deflate: 1, zstd: 2 } as const;
export type Codec = keyof typeof CODECS;
const CODEC_OF_BYTE = Object.keys(CODECS) as Codec[];

const LEVEL = 1;
/** Limits the decoder's memory while covering the largest link frame. */
const ZSTD_WINDOW_LOG_MAX = 22;
const CHUNK_BYTES_MIN = 1_024;
const CHUNK_BYTES_MAX = 256 * 1_024;

/** Supported codecs besides deflate, sent in HELLO. */
export function acceptedCodecs(): string[] {
  return ['zstd'];
}

export function codecFor(peerAccepts: readonly string[]): Codec {
  return peerAccepts.includes('zstd') ? 'zstd' : 'deflate';
}

/** Throws LINK_PROTOCOL for an unknown codec. */
export function codecOfByte(byte: number): Codec {
  const codec = CODEC_OF_BYTE[byte];
  if (codec === undefined) throw linkProtocolError(`Unknown compression type ${byte}.`);
  return codec;
}

export function compress(bytes: Buffer, codec: Exclude<Codec, 'none'>): Buffer {
  const chunkSize = chunkBytes(bytes.length);
  if (codec === 'deflate') return zlib.deflateRawSync(bytes, { level: LEVEL, chunkSize });
  return zlib.zstdCompressSync(bytes, { params: { [zlib.constants.ZSTD_c_compressionLevel]: LEVEL }, chunkSize });
}

/** Output is capped at `length` bytes; any other size throws LINK_PROTOCOL. */
export function decompress(bytes: Buffer, codec: Exclude<Codec, 'none'>, length: number): Buffer {
  const options = { maxOutputLength: Math.max(1, length), chunkSize: chunkBytes(length) };
  let plain: Buffer;
  try {
    plain = codec === 'deflate' ? zlib.inflateRawSync(bytes, options) : unzstd(bytes, options);
  } catch (cause) {
    throw linkProtocolError('Compressed messages are corrupt or exceed their declared length.', cause);
  }
  if (plain.length !== length) throw linkProtocolError(`Decompressed ${plain.length} bytes; expected ${length}.`);
  return plain;
}

function unzstd(bytes: Buffer, options: { maxOutputLength: number; chunkSize: number }): Buffer {
  const params = { [zlib.constants.ZSTD_d_windowLogMax]: ZSTD_WINDOW_LOG_MAX };
  return zlib.zstdDecompressSync(bytes, { ...options, params });
}

/** Fits a typical frame in one chunk, because Node copies multiple chunks to join them. */
function chunkBytes(length: number): number {
  return Math.min(CHUNK_BYTES_MAX, Math.max(CHUNK_BYTES_MIN, length + 64));
}

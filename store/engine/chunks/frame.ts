import { crc32 } from 'node:zlib';

/*
 * An immutable chunk file: frames, an index and a footer, 8-byte aligned and little-endian. The index repeats the frame headers
 * so that opening is cheap; a damaged index is rebuilt from the frames' magic numbers and CRCs.
 *
 *   frame, entry   0 magic u32, 4 CRC of 8..end u32 (in the index: 0 offset of the frame f64)
 *                  8 payload bytes u32   12 measurement u32   16 rows u32   20 era i32
 *                  24 first series u32   28 last series u32   32 first time f64   40 last time f64 (ns in the era)
 *   footer         0 magic u32   4 CRC of the index u32   8 entries u32   12 version u32   16 offset of the index f64
 *
 * In an encrypted file (version 2) frames have another magic, and the payload is the key's id and one AES-GCM message, which also
 * authenticates bytes 8..47 of the header.
 */
export const FRAME_MAGIC = 0x4b4e_4843;
export const ENCRYPTED_FRAME_MAGIC = 0x454e_4843;
export const FOOTER_MAGIC = 0x5844_4e49;
export const HEADER_BYTES = 48;
export const FOOTER_BYTES = 24;
export const FILE_VERSION = 1;
export const ENCRYPTED_FILE_VERSION = 2;

const WORDS = HEADER_BYTES / 4;
const DOUBLES = HEADER_BYTES / 8;

/** The index's frame headers, read in place to avoid an object per chunk. */
export class Entries {
  readonly count: number;
  readonly bytes: Uint8Array;
  readonly #u32: Uint32Array;
  readonly #i32: Int32Array;
  readonly #f64: Float64Array;

  /** `bytes` must be 8-byte aligned. */
  constructor(bytes: Uint8Array) {
    this.bytes = bytes;
    this.count = bytes.length / HEADER_BYTES;
    this.#u32 = new Uint32Array(bytes.buffer, bytes.byteOffset, this.count * WORDS);
    this.#i32 = new Int32Array(bytes.buffer, bytes.byteOffset, this.count * WORDS);
    this.#f64 = new Float64Array(bytes.buffer, bytes.byteOffset, this.count * DOUBLES);
  }

  header(at: number): Buffer {
    return Buffer.from(this.bytes.buffer, this.bytes.byteOffset + at * HEADER_BYTES, HEADER_BYTES);
  }

  offset(at: number): number {
    return this.#f64[at * DOUBLES] as number;
  }

  /** The size of this frame and all later ones. */
  bytesFrom(at: number): number {
    return this.offset(this.count - 1) + HEADER_BYTES + this.payloadBytes(this.count - 1) - this.offset(at);
  }

  payloadBytes(at: number): number {
    return this.#u32[at * WORDS + 2] as number;
  }

  measurement(at: number): number {
    return this.#u32[at * WORDS + 3] as number;
  }

  rows(at: number): number {
    return this.#u32[at * WORDS + 4] as number;
  }

  era(at: number): number {
    return this.#i32[at * WORDS + 5] as number;
  }

  firstSeries(at: number): number {
    return this.#u32[at * WORDS + 6] as number;
  }

  lastSeries(at: number): number {
    return this.#u32[at * WORDS + 7] as number;
  }

  firstNs(at: number): number {
    return this.#f64[at * DOUBLES + 4] as number;
  }

  lastNs(at: number): number {
    return this.#f64[at * DOUBLES + 5] as number;
  }
}

export interface FrameHeader {
  measurement: number;
  rows: number;
  era: number;
  firstSeries: number;
  lastSeries: number;
  firstNs: number;
  lastNs: number;
}

/** Encodes a frame header, leaving the CRC unset since it also covers the payload. */
export function encodeHeader(header: FrameHeader, payloadBytes: number): Buffer {
  const bytes = Buffer.alloc(HEADER_BYTES);
  bytes.writeUInt32LE(FRAME_MAGIC, 0);
  bytes.writeUInt32LE(payloadBytes, 8);
  bytes.writeUInt32LE(header.measurement, 12);
  bytes.writeUInt32LE(header.rows, 16);
  bytes.writeInt32LE(header.era, 20);
  bytes.writeUInt32LE(header.firstSeries, 24);
  bytes.writeUInt32LE(header.lastSeries, 28);
  bytes.writeDoubleLE(header.firstNs, 32);
  bytes.writeDoubleLE(header.lastNs, 40);
  return bytes;
}

export function encodeFooter(index: Uint8Array, indexOffset: number, isEncrypted: boolean): Buffer {
  const footer = Buffer.alloc(FOOTER_BYTES);
  footer.writeUInt32LE(FOOTER_MAGIC, 0);
  footer.writeUInt32LE(crc32(index), 4);
  footer.writeUInt32LE(index.length / HEADER_BYTES, 8);
  footer.writeUInt32LE(isEncrypted ? ENCRYPTED_FILE_VERSION : FILE_VERSION, 12);
  footer.writeDoubleLE(indexOffset, 16);
  return footer;
}

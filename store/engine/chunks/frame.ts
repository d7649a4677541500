/*
 * A chunk file is frames, an index and a footer, all at multiples of 8 bytes, numbers little-endian. It is written once and
 * never changed. The index repeats the frames' headers, so that opening reads little; when it is damaged the frames tell
 * the same, since each begins with the magic and has its own CRC.
 *
 *   frame, entry   0 magic u32, 4 CRC of 8..end u32 (in the index: 0 offset of the frame f64)
 *                  8 payload bytes u32   12 measurement u32   16 rows u32   20 era i32
 *                  24 first series u32   28 last series u32   32 first stamp f64   40 last stamp f64 (ns in the era)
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

/** Headers of frames in a row, read in place: opening a file makes no object per chunk. */
export class Entries {
  readonly count: number;
  readonly bytes: Uint8Array;
  readonly #u32: Uint32Array;
  readonly #i32: Int32Array;
  readonly #f64: Float64Array;

  /** The bytes must begin at a multiple of 8 in their buffer. */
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

/** The header without its CRC, which goes over the payload too. */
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

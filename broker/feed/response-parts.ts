import { deflateRawSync, inflateRawSync } from 'node:zlib';
import { DATAGRAM_BYTES_MAX } from '../federation/index.ts';

/** A response crosses links as datagrams: f64 token, u8 index, u8 flags, then a part of its bytes. */
const INDEX_AT = 8;
const FLAGS_AT = 9;
const HEADER_BYTES = 10;
const PART_BYTES = DATAGRAM_BYTES_MAX - HEADER_BYTES;
const FLAG_LAST = 1;
const FLAG_DEFLATED = 2;
const DEFLATE_BYTES_MIN = 1_024;
const RESPONSE_BYTES_MAX = 8 * 1_024 * 1_024;

export function* splitResponse(token: number, response: Buffer, compresses: boolean): Generator<Buffer> {
  const isDeflated = compresses && response.length >= DEFLATE_BYTES_MIN;
  const bytes = isDeflated ? deflateRawSync(response, { level: 1 }) : response;
  for (let at = 0; at < bytes.length; at += PART_BYTES) {
    const header = Buffer.alloc(HEADER_BYTES);
    header.writeDoubleBE(token);
    header[INDEX_AT] = at / PART_BYTES;
    header[FLAGS_AT] = (at + PART_BYTES >= bytes.length ? FLAG_LAST : 0) | (isDeflated ? FLAG_DEFLATED : 0);
    yield Buffer.concat([header, bytes.subarray(at, at + PART_BYTES)]);
  }
}

export function tokenOf(part: Buffer): number {
  return part.length < HEADER_BYTES ? Number.NaN : part.readDoubleBE(0);
}

export class ResponseAssembler {
  readonly #parts: Buffer[] = [];

  /** Returns the response once all its parts have arrived. If a part is lost, it never completes, and the consumer retries. */
  add(part: Buffer): Buffer | undefined {
    if (part[INDEX_AT] !== this.#parts.length) return undefined;
    this.#parts.push(part.subarray(HEADER_BYTES));
    const flags = part[FLAGS_AT] as number;
    if ((flags & FLAG_LAST) === 0) return undefined;
    const bytes = Buffer.concat(this.#parts);
    return (flags & FLAG_DEFLATED) === 0 ? bytes : inflateRawSync(bytes, { maxOutputLength: RESPONSE_BYTES_MAX });
  }
}

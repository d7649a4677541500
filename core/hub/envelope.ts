import { brotliCompressSync, brotliDecompressSync, constants, deflateRawSync, inflateRawSync } from 'node:zlib';
import { ByteReader, ByteWriter } from '../base/bytes/index.ts';
import { oneLine } from '../base/command/output.ts';
import { codeOf, ERROR_CODES, type ErrorCode, LatticeError } from '../base/errors/index.ts';
import { SECTIONS_BYTES_MAX, type Section } from './sections.ts';

/** The limit of a request or response, with its framing. */
export const BODY_BYTES_MAX = SECTIONS_BYTES_MAX + 2_560;
const SECTIONS_MAX = 16;
const COMPRESSED_BYTES_MIN = 48;
const [ACK, ERROR] = [0, 1];
const [PLAIN, DEFLATE, BROTLI] = [0, 1, 2];
/** The largest body for which Brotli is tried. It makes small requests 7% smaller, but is too slow for large ones. */
const BROTLI_BYTES_MAX = 2_048;
const BROTLI_OPTIONS = { params: { [constants.BROTLI_PARAM_LGWIN]: 16 } };

/** Encodes and compresses sections. */
export function packSections(sections: readonly Section[]): Buffer {
  const writer = new ByteWriter();
  writer.list(sections, (_, { kind, body }) => {
    writer.byte(kind);
    writer.sized(body);
  });
  const plain = writer.written();
  const forms: [number, Uint8Array][] = [[PLAIN, plain]];
  if (plain.length >= COMPRESSED_BYTES_MIN) {
    forms.push([DEFLATE, deflateRawSync(plain)]);
    if (plain.length <= BROTLI_BYTES_MAX) forms.push([BROTLI, brotliCompressSync(plain, BROTLI_OPTIONS)]);
  }
  const [form, bytes] = forms.reduce((best, other) => (other[1].length < best[1].length ? other : best));
  return Buffer.concat([Buffer.of(form), bytes]);
}

/** Throws if the bytes are malformed, or too large once decompressed. */
export function unpackSections(bytes: Buffer): Section[] {
  const rest = bytes.subarray(1);
  const decompress = bytes[0] === BROTLI ? brotliDecompressSync : inflateRawSync;
  const plain = bytes[0] === PLAIN ? rest : decompress(rest, { maxOutputLength: BODY_BYTES_MAX });
  const reader = new ByteReader(plain, (detail) => new LatticeError('HUB_REFUSED', detail));
  const length = reader.varint(SECTIONS_MAX);
  const sections = Array.from({ length }, () => ({ kind: reader.byte(), body: reader.sized() }));
  reader.expectEnd();
  return sections;
}

/** Only a HUB_ error keeps its message, since others may name the hub's files and stores. */
export function packResults(results: readonly (Uint8Array | Error)[]): Buffer {
  return packSections(
    results.map((result) => {
      if (result instanceof Uint8Array) return { kind: ACK, body: result };
      const code = codeOf(result);
      return { kind: ERROR, body: Buffer.from(code.startsWith('HUB_') ? `${code} ${result.message}` : code) };
    }),
  );
}

export function unpackResults(bytes: Buffer): (Uint8Array | LatticeError)[] {
  return unpackSections(bytes).map(({ kind, body }) => {
    if (kind === ACK) return body;
    const [given = '', message] = oneLine(Buffer.from(body.subarray(0, 300)).toString(), 300).split(/ (.*)/);
    const code = Object.hasOwn(ERROR_CODES, given) ? (given as ErrorCode) : 'HUB_REFUSED';
    return new LatticeError(code, message ?? `At the hub: ${ERROR_CODES[code].what}`);
  });
}

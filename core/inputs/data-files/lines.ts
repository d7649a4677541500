import { pipeline } from 'node:stream';
import { createGunzip } from 'node:zlib';
import { decoderOf, tryDecode } from '../../base/bytes/index.ts';
import type { FileReport } from './report.ts';

const LINE_CHARACTERS_MAX = 16 * 1024 ** 2;
/** Matches a line ending, except a CR at the end of a chunk, which may be half of a CRLF. */
const LINE_END = /\r\n|\n|\r(?!$)/g;
const SIGNATURE_BYTES = 4;
const EXAMPLES = 'such as windows-1252 (Excel in Western Europe and the Americas), windows-1251, shift_jis or utf-16le';

/** Reads from the start of a stream until `isEnough`; `all` still yields every item. */
export async function peek<T>(
  source: AsyncIterable<T>,
  isEnough: (head: T[]) => boolean,
): Promise<{ head: T[]; all: AsyncGenerator<T> }> {
  const iterator = source[Symbol.asyncIterator]();
  const head: T[] = [];
  while (!isEnough(head)) {
    const next = await iterator.next();
    if (next.done) break;
    head.push(next.value);
  }
  async function* all(): AsyncGenerator<T> {
    try {
      yield* head;
      yield* { [Symbol.asyncIterator]: () => iterator };
    } finally {
      await iterator.return?.();
    }
  }
  return { head, all: all() };
}

/** Concatenated files have a byte order mark in the middle, so a reader strips it from every line that does not continue a text. */
export const unmarked = (line: string): string => line.replace(/^\uFEFF+/, '');

/** Decompresses and decodes bytes into batches of lines. Each keeps its LF, CRLF or CR. Throws FILE_INVALID. */
export async function* decodeLines(
  source: AsyncIterable<Buffer>,
  report: FileReport,
  encoding?: string,
): AsyncGenerator<string[]> {
  let { signature, all } = await signed(source);
  if (signature.toString('hex', 0, 2) === '1f8b')
    ({ signature, all } = await signed(pipeline(all, createGunzip(), () => {})));
  if (['504b0304', 'd0cf11e0'].includes(signature.toString('hex'))) {
    throw report.error('this is a workbook or a ZIP archive; save the sheet as CSV, or unpack the archive');
  }
  const option = report.option('encoding', 'NAME');
  let decoder: TextDecoder;
  try {
    decoder = decoderOf(signature, encoding);
  } catch {
    throw report.error(`unknown encoding "${encoding}"; set ${option}, ${EXAMPLES}`, undefined, 'encoding');
  }
  let number = 0;
  const decode = (chunk?: Buffer): string => {
    const text = tryDecode(decoder, chunk, chunk !== undefined);
    if (text !== undefined) return text;
    const where = number === 0 ? '' : ` after line ${number}`;
    const reason = `the text${where} is not ${decoder.encoding.toUpperCase()}; set ${option}, ${EXAMPLES}`;
    throw report.error(reason, undefined, 'encoding');
  };
  let rest = '';
  for await (const chunk of all) {
    const text = rest + decode(chunk);
    const lines: string[] = [];
    let start = 0;
    LINE_END.lastIndex = Math.max(0, rest.length - 1);
    while (LINE_END.test(text)) {
      lines.push(text.slice(start, LINE_END.lastIndex));
      start = LINE_END.lastIndex;
    }
    rest = text.slice(start);
    number += lines.length;
    if (rest.length > LINE_CHARACTERS_MAX) throw report.error('the line exceeds the limit of 16 MiB', number + 1);
    if (lines.length > 0) yield lines;
  }
  rest += decode();
  if (rest !== '') yield [rest];
}

async function signed(source: AsyncIterable<Buffer>): Promise<{ signature: Buffer; all: AsyncIterable<Buffer> }> {
  const { head, all } = await peek(source, (chunks) => Buffer.concat(chunks).length >= SIGNATURE_BYTES);
  return { signature: Buffer.concat(head).subarray(0, SIGNATURE_BYTES), all };
}

import { isUtf8 } from 'node:buffer';
import { pipeline } from 'node:stream';
import { TextDecoder } from 'node:util';
import { createGunzip } from 'node:zlib';
import { decodeLine, utf16Of } from '../bytes/index.ts';
import type { FileReport } from './report.ts';

const LINE_CHARACTERS_MAX = 16 * 1024 ** 2;
/** Matches a line ending, except a CR at the end of a chunk, which may be half of a CRLF. */
const LINE_END = /\r\n|\n|\r(?!$)/g;
const SIGNATURE_BYTES = 4;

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

/** Decompresses and decodes bytes into batches of lines. Each keeps its byte order mark, and its LF, CRLF or CR. Throws FILE_INVALID. */
export async function* decodeLines(
  source: AsyncIterable<Buffer>,
  report: FileReport,
  encoding?: string,
): AsyncGenerator<string[]> {
  let { signature, all } = await signed(source);
  if (signature.startsWith('1f8b')) ({ signature, all } = await signed(pipeline(all, createGunzip(), () => {})));
  if (signature === '504b0304' || signature === 'd0cf11e0') {
    throw report.error('this is a workbook or a ZIP archive; save the sheet as CSV, or unpack the archive');
  }
  const known = encoding ?? utf16Of(signature);
  const decode =
    known === undefined ? (chunk?: Buffer) => chunk?.toString('latin1') ?? '' : strictDecoder(known, report);
  let number = 0;
  const finish = (line: string): string => {
    number++;
    return known === undefined ? detectEncoding(line, number, report) : line;
  };
  let rest = '';
  for await (const chunk of all) {
    const text = rest + decode(chunk);
    const lines: string[] = [];
    let start = 0;
    LINE_END.lastIndex = Math.max(0, rest.length - 1);
    while (LINE_END.test(text)) {
      lines.push(finish(text.slice(start, LINE_END.lastIndex)));
      start = LINE_END.lastIndex;
    }
    rest = text.slice(start);
    if (rest.length > LINE_CHARACTERS_MAX) throw report.error('the line exceeds the limit of 16 MiB', number + 1);
    if (lines.length > 0) yield lines;
  }
  rest += decode();
  if (rest !== '') yield [finish(rest)];
}

async function signed(source: AsyncIterable<Buffer>): Promise<{ signature: string; all: AsyncIterable<Buffer> }> {
  const { head, all } = await peek(source, (chunks) => Buffer.concat(chunks).length >= SIGNATURE_BYTES);
  return { signature: Buffer.concat(head).toString('hex', 0, SIGNATURE_BYTES), all };
}

function strictDecoder(encoding: string, report: FileReport): (chunk?: Buffer) => string {
  let decoder: TextDecoder;
  try {
    decoder = new TextDecoder(encoding, { fatal: true });
  } catch {
    throw report.error(
      `unknown encoding "${encoding}"; examples are utf-8, windows-1252 and shift_jis`,
      undefined,
      'encoding',
    );
  }
  return (chunk) => {
    try {
      return decoder.decode(chunk, { stream: chunk !== undefined });
    } catch {
      throw report.error(
        `the text is not valid ${encoding}; set ${report.option('encoding', 'NAME')}`,
        undefined,
        'encoding',
      );
    }
  };
}

/** Decodes a line as UTF-8, or else as Windows-1252. `raw` has one character for each byte. */
function detectEncoding(raw: string, line: number, report: FileReport): string {
  if (!/[\x80-\xff]/.test(raw)) return raw;
  const bytes = Buffer.from(raw, 'latin1');
  if (isUtf8(bytes)) return bytes.toString();
  const option = report.option('encoding', 'NAME');
  // Reject what cannot be Windows-1252: Western text has isolated accents, so runs of high bytes indicate another script.
  if (/[\x80-\xff]{4}|[\x81\x8d\x8f\x90\x9d]/.test(raw)) {
    throw report.error(
      `the text is not UTF-8; set ${option}, such as windows-1251, gbk or shift_jis`,
      line,
      'encoding',
    );
  }
  const text = decodeLine(raw);
  report.warn(`not UTF-8, read as Windows-1252; ${option} overrides this`, line, text);
  return text;
}

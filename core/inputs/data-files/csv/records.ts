import Papa from 'papaparse';
import { unmarked } from '../lines.ts';
import type { FileReport } from '../report.ts';
import { headOf, type LineBatches, type TextFile } from '../text-file.ts';

export interface CsvRecord {
  /** The line on which the record ends, counted from 1. */
  line: number;
  /** Trimmed, and without empty cells at the end. */
  cells: string[];
  /** The number of cells, empty ones included. */
  width: number;
}

const RECORD_CHARACTERS_MAX = 1024 ** 2;
/** The most lines with a stray quote that a sample skips. Each costs another parse, and with the wrong separator every line may have one. */
const STRAY_QUOTES_MAX = 10;

export function cellAt(cells: readonly string[], column: number | undefined): string {
  return column === undefined || column >= cells.length ? '' : (cells[column] as string);
}

/** The first lines of a CSV file. Throws FILE_INVALID for a huge one, which detection would split with every separator. */
export async function csvHeadOf(file: TextFile, count: number): Promise<string[]> {
  const head = await headOf(file, count);
  for (const [at, line] of head.entries()) checkLength(line, at + 1, file.report);
  return head;
}

function checkLength(line: string, number: number, report: FileReport): void {
  if (line.length > RECORD_CHARACTERS_MAX && prepared(line, ',').length > RECORD_CHARACTERS_MAX)
    throw report.error('the row exceeds the limit of 1 MiB', number);
}

/** Parses a file's first lines with this separator, skipping the records that fail. */
export function sampleRecords(lines: readonly string[], separator: string): CsvRecord[] {
  const texts = lines.map((line) => prepared(line, separator));
  const records: CsvRecord[] = [];
  for (let at = 0, skipped = 0; at < texts.length && skipped <= STRAY_QUOTES_MAX; skipped++)
    at += parseInto(records, texts.slice(at), separator, at) + 1;
  return records;
}

/** Streams the non-empty records below the header, in batches. Throws FILE_INVALID. */
export async function* readRecords(
  batches: LineBatches | string[][],
  { separator, headerEnd }: { separator: string; headerEnd: number },
  report: FileReport,
): AsyncGenerator<CsvRecord[]> {
  let number = 0;
  /** The lines that are not parsed yet, because a quoted cell may continue in the next batch. */
  let open: string[] = [];
  const unclosed = (): Error =>
    report.error('a quoted cell is not closed, or has text after its closing quote', number - open.length + 1);
  for await (const batch of batches) {
    for (const line of batch) {
      if (++number <= headerEnd) continue;
      checkLength(line, number, report);
      open.push(prepared(line, separator));
    }
    const records: CsvRecord[] = [];
    open = open.slice(parseInto(records, open, separator, number - open.length));
    yield records;
    if (open.join('\n').length > RECORD_CHARACTERS_MAX) throw unclosed();
  }
  if (open.length > 0) throw unclosed();
}

/** Adds the records of `lines`, up to one whose quotes do not end it. Returns the number of lines that it used. */
function parseInto(records: CsvRecord[], lines: string[], delimiter: string, linesBefore: number): number {
  let text = `${lines.join('\n')}\n`;
  // People write `a, "b, c"`, but a quote opens a cell only directly after the separator.
  if (delimiter.trim() !== '' && /[ \t]"/.test(text))
    text = text.replace(new RegExp(`(^|${RegExp.escape(delimiter)})[ \t]*((?:"[^"]*"?)+)`, 'gm'), '$1$2');
  const { data, errors } = Papa.parse<string[]>(text, { delimiter, newline: '\n' });
  const malformed = new Set(errors.map(({ row }) => row));
  const isRowPerLine = malformed.size === 0 && data.length === lines.length + 1;
  let used = 0;
  for (let row = 0; used < lines.length; row++) {
    const cells = data[row] as string[];
    const height = isRowPerLine ? 1 : cells.join('').split('\n').length;
    // A stray quote is harmless within a cell, but must not swallow the cells beside it or the rows below it.
    if (malformed.has(row) && (height > 1 || cells.some((cell) => cell.includes('"') && cell.includes(delimiter))))
      break;
    used += height;
    const record = recordOf(cells, linesBefore + used);
    if (record !== null) records.push(record);
  }
  return used;
}

/** Strips a byte order mark, the line ending and NUL bytes, and collapses white space if the separator is a space. */
function prepared(raw: string, separator: string): string {
  const line = unmarked(raw);
  let end = line.length;
  while (end > 0 && (line[end - 1] === '\n' || line[end - 1] === '\r')) end--;
  // Loggers leave NUL bytes after a power cut.
  const text = line.includes('\0') ? line.slice(0, end).replaceAll('\0', '') : line.slice(0, end);
  return separator === ' ' ? text.trim().replace(/\s+/g, ' ') : text;
}

/** Trims `cells` in place and wraps them in a record; null if all are empty. */
function recordOf(cells: string[], line: number): CsvRecord | null {
  const width = cells.length;
  for (let at = 0; at < width; at++) {
    const cell = (cells[at] as string).trim();
    // Unwrap ="007", which exports write so that spreadsheets keep leading zeros.
    cells[at] = cell.startsWith('=') ? cell.replace(/^="(.*)"$/, '$1') : cell;
  }
  while (cells.at(-1) === '') cells.pop();
  return cells.length === 0 ? null : { line, cells, width };
}

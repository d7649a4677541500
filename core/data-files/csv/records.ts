import { pipeline } from 'node:stream';
import { CsvError, type Options, parse } from 'csv-parse';
import { parse as parseSync } from 'csv-parse/sync';
import { unmarked } from '../lines.ts';
import type { FileReport } from '../report.ts';
import type { LineBatches } from '../text-file.ts';

export interface CsvRecord {
  /** The line on which the record ends, counted from 1. */
  line: number;
  /** Trimmed, and without empty cells at the end. */
  cells: string[];
  /** The number of cells, empty ones included. */
  width: number;
}

const RECORD_BYTES_MAX = 1024 ** 2;
/** The longest line for the fast splitter: at 4 bytes per character it is still within RECORD_BYTES_MAX. */
const SIMPLE_LENGTH_MAX = RECORD_BYTES_MAX / 4;

export function cellAt(cells: readonly string[], column: number | undefined): string {
  return column === undefined || column >= cells.length ? '' : (cells[column] as string);
}

/** Parses a file's first lines with this separator, skipping the records that fail. */
export function sampleRecords(lines: readonly string[], separator: string): CsvRecord[] {
  const text = textOf(lines, separator);
  return parseSync(text, { ...optionsOf(separator), skip_records_with_error: true }) as unknown as CsvRecord[];
}

/**
 * Streams the non-empty records below the header, in batches. Throws FILE_INVALID.
 * Lines are split here, several times faster than by csv-parse, which takes over from the first line that is not simple.
 */
export async function* readRecords(
  batches: LineBatches | string[][],
  { separator, headerEnd }: { separator: string; headerEnd: number },
  report: FileReport,
): AsyncGenerator<CsvRecord[]> {
  const source = (async function* () {
    yield* batches;
  })();
  let number = 0;
  for await (const batch of source) {
    const records: CsvRecord[] = [];
    for (let at = 0; at < batch.length; at++) {
      if (++number <= headerEnd) continue;
      const raw = splitSimple(prepared(batch[at] as string, separator), separator);
      if (raw === undefined) {
        yield records;
        return yield* parseRest(number - 1, batch.slice(at), source, separator, report);
      }
      const record = recordOf(raw, number);
      if (record !== null) records.push(record);
    }
    yield records;
  }
}

async function* parseRest(
  linesBefore: number,
  first: string[],
  rest: LineBatches,
  separator: string,
  report: FileReport,
): AsyncGenerator<CsvRecord[]> {
  async function* text(): AsyncGenerator<string> {
    // Prepend an empty line for each line already read, so that the parser's messages have the right line numbers.
    yield '\n'.repeat(linesBefore) + textOf(first, separator);
    for await (const batch of rest) yield textOf(batch, separator);
  }
  try {
    const parser = pipeline(text(), parse(optionsOf(separator)), () => {});
    for await (const record of parser) {
      const records: CsvRecord[] = [record];
      while (parser.readableLength > 0) records.push(parser.read());
      yield records;
    }
  } catch (error) {
    throw error instanceof CsvError ? report.error(error.message) : error;
  }
}

/** Splits a line into cells. Returns undefined, leaving it to csv-parse, unless every quote pair encloses a whole cell. */
function splitSimple(text: string, separator: string): string[] | undefined {
  if (separator.length !== 1 || separator === '"' || text.length > SIMPLE_LENGTH_MAX) return undefined;
  const cells: string[] = [];
  let quote = text.indexOf('"');
  for (let start = 0, end = 0; start <= text.length; start = end + 1) {
    if (quote === start) {
      end = text.indexOf('"', start + 1) + 1;
      if (end === 0 || (end < text.length && text[end] !== separator)) return undefined;
      cells.push(text.slice(start + 1, end - 1));
      quote = text.indexOf('"', end);
    } else {
      end = text.indexOf(separator, start);
      if (end < 0) end = text.length;
      if (quote >= 0 && quote < end) return undefined;
      cells.push(text.slice(start, end));
    }
  }
  return cells;
}

function textOf(lines: readonly string[], separator: string): string {
  return lines.map((line) => `${prepared(line, separator)}\n`).join('');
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

function optionsOf(delimiter: string): Options {
  return {
    delimiter,
    record_delimiter: '\n',
    trim: delimiter.trim() !== '',
    relax_quotes: true,
    relax_column_count: true,
    skip_empty_lines: true,
    max_record_size: RECORD_BYTES_MAX,
    on_record: ((cells: string[], { lines }: { lines: number }) => recordOf(cells, lines)) as never,
  };
}

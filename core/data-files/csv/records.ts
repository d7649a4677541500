import { pipeline } from 'node:stream';
import { CsvError, type Options, parse } from 'csv-parse';
import { parse as parseSync } from 'csv-parse/sync';
import type { FileReport } from '../report.ts';
import type { LineBatches } from '../text-file.ts';

export interface CsvRecord {
  /** Where the record ends, counted from 1. */
  line: number;
  /** Trimmed, and without empty cells at the end. */
  cells: string[];
  /** The number of cells, empty ones included. */
  width: number;
}

const RECORD_BYTES_MAX = 1024 ** 2;

/** The records of a file's first lines, as far as this separator can parse them. */
export function sampleRecords(lines: readonly string[], separator: string): CsvRecord[] {
  const text = lines.map((line) => prepared(line, separator)).join('');
  return parseSync(text, { ...optionsOf(separator), skip_records_with_error: true }) as unknown as CsvRecord[];
}

/** Streams the non-empty records below the header. Throws FILE_INVALID. */
export async function* readRecords(
  batches: LineBatches | string[][],
  { separator, headerEnd }: { separator: string; headerEnd: number },
  report: FileReport,
): AsyncGenerator<CsvRecord> {
  async function* text(): AsyncGenerator<string> {
    let number = 0;
    for await (const batch of batches)
      yield batch.map((line) => (++number > headerEnd ? prepared(line, separator) : '\n')).join('');
  }
  try {
    yield* pipeline(text(), parse(optionsOf(separator)), () => {});
  } catch (error) {
    throw error instanceof CsvError ? report.error(error.message) : error;
  }
}

function prepared(line: string, separator: string): string {
  // Loggers leave NUL bytes after a power cut.
  const text = line.replace(/[\r\n\0]/g, '');
  return `${separator === ' ' ? text.trim().replace(/\s+/g, ' ') : text}\n`;
}

function optionsOf(delimiter: string): Options {
  const toRecord = (raw: string[], { lines }: { lines: number }): CsvRecord | null => {
    // ="007" is how an export keeps a spreadsheet from dropping zeros.
    const cells = raw.map((cell) => cell.trim().replace(/^="(.*)"$/, '$1'));
    while (cells.at(-1) === '') cells.pop();
    return cells.length === 0 ? null : { line: lines, cells, width: raw.length };
  };
  return {
    delimiter,
    record_delimiter: '\n',
    trim: delimiter.trim() !== '',
    relax_quotes: true,
    relax_column_count: true,
    skip_empty_lines: true,
    max_record_size: RECORD_BYTES_MAX,
    on_record: toRecord as never,
  };
}

// biome-ignore-all lint/style/noRestrictedGlobals: parses and formats timestamps, and reads no clock.
/* Parses the text formats of Lattice's own exports: CSV, NDJSON, and the events of the HTTP API. */

import { parseEvent } from '../history/events.ts';
import { columnsOf, unguarded } from '../history/text-formats.ts';
import {
  type FileOptions,
  type FileReport,
  headOf,
  passesOf,
  type TextFile,
  unmarked,
} from '../inputs/data-files/index.ts';

/** One row by column name, with the time in epoch ms as `ts`. `isQuoted`: the exporter marked a CSV value as text. */
export type OwnRecord = { line: number; row: Record<string, unknown>; isQuoted?: boolean };
export type OwnExport = { format: 'csv' | 'ndjson'; records(report?: FileReport): AsyncGenerator<OwnRecord> };
type Lines = TextFile['lines'] | string[][];

const HEAD_LINES = 20;
const ROW_CHARACTERS_MAX = 1024 ** 2;
const HEADINGS = ['time', 'device', 'metric', 'unit', 'time_utc'];
const ZONED_TIME = /\d{4}-\d\d-\d\d[T ][\d:.]+(?:Z|[+-]\d\d:?\d\d)/;
const TABLE = /^FROM {2,}(?:MIN +MEAN +MAX +READINGS|CONSUMPTION|IMPORT +EXPORT +NET)\b/;
const TABLE_ROW = /^\d{4}-\d\d-\d\d \d\d:\d\d:\d\d {2}\S+ {2}[^\d\s+-]\S* {2}\S* {2}(?:[^\d\s+-]\S*)?\n/;

/** Undefined for another program's file. Throws FILE_INVALID for a table that was printed for people. */
export async function openOwnExport(
  file: TextFile,
  options: FileOptions & { format?: string },
): Promise<OwnExport | undefined> {
  const head = (await headOf(file, HEAD_LINES)).filter((line) => line.trim());
  const [first = '', second = ''] = head;
  const pass = passesOf(file);
  const has = (...keys: string[]): boolean => /^\s*\{/.test(first) && keys.every((key) => first.includes(`"${key}":`));
  if (has('time', 'ts', 'device', 'metric', 'unit') || has('type', 'timeZone', 'devices'))
    return { format: 'ndjson', records: (report) => jsonRecords(pass(), report) };
  if (!options.format && (TABLE.test(second) || TABLE_ROW.test(first)))
    throw file.report.error('this printed table lacks the exact times; export CSV or NDJSON instead');
  const separator = [...',;\t|'].find((each) => head.some((line) => headingsOf(line.split(each))));
  const isRemapped = options.timeColumn ?? options.deviceColumn ?? options.metricColumn;
  if (
    separator &&
    !isRemapped &&
    !first.includes(`${separator} `) &&
    (await hasExactTimes(csvRecords([head], separator, file.report)))
  )
    return { format: 'csv', records: () => csvRecords(pass(), separator, file.report) };
  if (separator || HEADINGS.every((name) => first.toLowerCase().includes(name)))
    file.report.warn(
      "the columns differ from an export's, so names and units may change, and readings be stored twice",
    );
  return undefined;
}

/** Another program may use the same headings with other times, or among further columns. The first lines may hold no whole row. */
async function hasExactTimes(head: AsyncIterable<OwnRecord>): Promise<boolean> {
  let isEmpty = true;
  try {
    for await (const { row } of head) {
      const isFamiliar =
        'coverage' in row || Object.keys(row).every((name) => [...HEADINGS, 'value', 'ts'].includes(name));
      if (Number.isFinite(row['ts']) && (isFamiliar || /\.\d{3}Z/.test(String(row['time_utc'])))) return true;
      isEmpty = false;
    }
  } catch {
    // The full read reports a quote that stays open.
  }
  return isEmpty;
}

async function* jsonRecords(lines: Lines, report?: FileReport): AsyncGenerator<OwnRecord> {
  let [line, columns] = [0, [] as string[]];
  const rowsOf = (text: string): OwnRecord['row'][] => {
    try {
      const event = parseEvent(unmarked(text));
      if (event.type === 'rows') return event.rows.map((cells) => named(columns, cells));
      if (event.type !== 'start' && event.type !== 'end') return [event];
      columns = event.type === 'start' ? ['ts', ...columnsOf(event)] : [];
      return [];
    } catch {
      return text.trim() ? [{}] : [];
    }
  };
  for await (const batch of lines) {
    for (const text of batch) {
      line++;
      for (const row of rowsOf(text)) yield { line, row };
    }
  }
  if (columns.length > 0) report?.skip('the end of the export, which is missing', line);
}

/** Unlike the reader of other programs' CSV, this keeps a cell's white space and line ends, and notes its quotes. */
async function* csvRecords(lines: Lines, separator: string, report: FileReport) {
  const cell = new RegExp(`(?<=^|[${separator}])(?:(?:"[^"]*")+(?=[${separator}]|$)|[^${separator}]*)`, 'g');
  let [line, text, quotes, columns] = [0, '', 0, [] as string[]];
  for await (const batch of lines) {
    for (const part of batch) {
      [line, text, quotes] = [line + 1, text ? text + part : unmarked(part), quotes + part.split('"').length - 1];
      if (text.length > ROW_CHARACTERS_MAX) throw report.error('a row or an open quote exceeds 1 MiB', line);
      if (quotes % 2 === 1) continue;
      const raw = text.trimEnd().match(cell) ?? [''];
      const cells = raw.map((each) => (each[0] === '"' ? each.slice(1, -1).replaceAll('""', '"') : each));
      const plain = cells.map((each) => unguarded(each, separator));
      text = '';
      const headings = /\d/.test(part) && columns.length > 0 ? undefined : headingsOf(cells);
      columns = headings ?? columns;
      if (headings || columns.length === 0 || !cells.some(Boolean)) continue;
      const isGuarded = plain[columns.indexOf('value')] !== cells[columns.indexOf('value')];
      const hasQuotes = (name: string): boolean => raw[columns.indexOf(name)]?.[0] === '"';
      const row = named(columns, plain);
      row['ts'] = Date.parse(ZONED_TIME.exec(String(row['time_utc']))?.[0] ?? '');
      // Quotes mean nothing if a spreadsheet has added its own, as around the time.
      yield { line, row, isQuoted: isGuarded || (hasQuotes('value') && !hasQuotes('time')) };
    }
  }
  if (text !== '') throw report.error('the file ends inside a quote', line);
}

/** Undefined unless the cells are an export's header, in any order. */
function headingsOf(cells: readonly string[]): string[] | undefined {
  const names = cells.map((cell) => cell.replaceAll('"', '').trim().toLowerCase().replace(' ', '_'));
  return [...HEADINGS, names.includes('mean') ? 'mean' : 'value'].every((name) => names.includes(name))
    ? names
    : undefined;
}

function named(columns: readonly string[], cells: readonly unknown[]): OwnRecord['row'] {
  const row: OwnRecord['row'] = {};
  for (const [at, name] of columns.entries()) row[name] = cells[at];
  return row;
}

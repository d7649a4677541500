import type { FileOptions } from '../options.ts';
import type { FileReport } from '../report.ts';
import { isClock, parseDate } from './dates.ts';
import { findColumn, HEADINGS, namedColumn } from './headings.ts';
import { isUnit, parseNumber } from './numbers.ts';
import { type CsvRecord, sampleRecords } from './records.ts';

/** The header must lie within this many lines. */
export const HEAD_LINES = 500;
const COLUMNS_MAX = 1_000;
/** A comma also occurs inside the cells of other dialects, and a space inside those of all. */
const SEPARATORS = ['\t', ';', '|', ',', ' '];
const VALUE_WORD = /^(?:nan?|n\/a|null|true|false|on|off|)$/i;

export interface Layout {
  separator: string;
  headings: string[];
  /** From a row of units below the header; empty without one. */
  units: string[];
  /** The last line that is not data. */
  headerEnd: number;
  /** The first rows of data. */
  sample: string[][];
}

/** Rows of text, and the rows of data that follow them. */
interface Block {
  text: CsvRecord[];
  data: CsvRecord[];
}

/** Finds the separator and the header, below any title and metadata rows. Throws FILE_INVALID. */
export function findLayout(head: readonly string[], options: FileOptions, report: FileReport): Layout {
  if (head.every((line) => line.trim() === '')) throw report.error('the file is empty');
  const declared = /^"?sep=(.)"?\s*$/i.exec(head[0] ?? '')?.[1];
  const lines = declared === undefined ? head : head.with(0, '');
  const given = options.separator?.replace(/^(?:tab|\\t)$/, '\t') || declared;
  const namesTime = ({ cells }: CsvRecord): boolean =>
    cells.length > 1 &&
    (findColumn(cells, [...HEADINGS.time, ...HEADINGS.year]) ?? namedColumn(cells, options.timeColumn ?? 'time')) !==
      undefined;
  const candidates = (given === undefined ? SEPARATORS : [given]).flatMap((separator) => {
    const records = sampleRecords(lines, separator);
    return blocksOf(records, namesTime).map((block) => {
      const rows = block.text.filter(
        (row, at) => !isUnitRow(row) || (block.text[at - 1]?.cells.length ?? 0) < row.cells.length,
      );
      const header = best(block.data.length > 0 ? rows.reverse() : rows, (row) => [
        namesTime(row),
        row.cells.filter(Boolean).length,
      ]) as CsvRecord;
      return { ...block, separator, records, header };
    });
  });
  const found = best(
    candidates.filter(({ separator, header, data }) => separator !== ' ' || data[0]?.width === header.width),
    ({ separator, header, data }) => {
      const isTable = header.cells.length > 1 && data.some(({ width }) => width > 1);
      // The first of several tables wins, since the reader checks the later headers against it.
      const size = namesTime(header) ? [0, 0] : [header.cells.length, data.length];
      return [isTable && separator !== ' ', isTable, namesTime(header), ...size];
    },
  );
  const hasData = found !== undefined && found.records.at(-1) !== found.header;
  if (!hasData) throw report.error('no header row with rows of data below it');
  const { separator, header, records, text, data } = found;
  if (header.cells.length === 1 && data.length === 0 && /\d/.test(header.cells.join())) {
    throw report.error(`no header row was found; add one, or set ${report.option('separator', 'CHARACTER')}`);
  }
  if (header.cells.length > COLUMNS_MAX) throw report.error(`the table exceeds the limit of ${COLUMNS_MAX} columns`);
  for (const { line, cells } of records.slice(0, records.indexOf(header))) {
    report.warn('skipped text above the header', line, cells.join(separator));
  }
  const below = text[text.indexOf(header) + 1];
  const unitRow = below !== undefined && isUnitRow(below) ? below : undefined;
  return {
    separator,
    headings: header.cells.map((cell) =>
      cell
        .replace(/^#\s*(?=\S)/, '')
        .replace(/\s+/g, ' ')
        .normalize(),
    ),
    units: unitRow?.cells.map(bareUnit).map((unit) => (isUnit(unit) ? unit : '')) ?? [],
    headerEnd: (unitRow ?? header).line,
    sample: data.map(({ cells }) => cells),
  };
}

function blocksOf(records: readonly CsvRecord[], namesTime: (record: CsvRecord) => boolean): Block[] {
  const blocks: Block[] = [];
  for (const record of records) {
    const { cells } = record;
    // Headings may be numbers, such as room numbers.
    const isData =
      cells.some((cell) => isClock(cell) || parseDate(cell)) || (cells.some(parseNumber) && !namesTime(record));
    const last = blocks.at(-1);
    if (isData || cells.every((cell) => VALUE_WORD.test(cell))) last?.data.push(record);
    else if (last?.data.length === 0) last.text.push(record);
    else blocks.push({ text: [record], data: [] });
  }
  return blocks;
}

function bareUnit(cell: string): string {
  return cell.replace(/^[([](.*)[)\]]$/, '$1').normalize('NFKC');
}

/** Single letters do not count: V, A and h are also headings. */
function isUnitRow({ cells }: CsvRecord): boolean {
  const units = cells.filter((cell) => !/^[a-z]$/i.test(cell) && isUnit(bareUnit(cell)));
  return units.length > 0 && findColumn(cells, ['time', 'timestamp', 'date', 'datetime']) === undefined;
}

/** The first item with the highest rank; ranks compare element by element. */
function best<T>(items: readonly T[], rankOf: (item: T) => (number | boolean)[]): T | undefined {
  const ranked = items.map((item) => ({ item, rank: rankOf(item).map(Number) }));
  return ranked.sort((a, b) => b.rank.map((value, at) => value - (a.rank[at] as number)).find(Boolean) ?? 0)[0]?.item;
}

import { standardUnit } from '../../../protocol/index.ts';
import type { FileOptions } from '../options.ts';
import { recognize } from '../quantities.ts';
import type { FileReport } from '../report.ts';
import { isClock, parseDate } from './dates.ts';
import { findColumn, HEADINGS, isAnnotation, namedColumn } from './headings.ts';
import { isUnit, parseNumber } from './numbers.ts';
import { type CsvRecord, cellAt, sampleRecords } from './records.ts';

/** The header must lie within this many lines. */
export const HEAD_LINES = 500;
export const COLUMNS_MAX = 1_000;
/** In order of preference. Commas and spaces come last, because they also occur inside cells. */
const SEPARATORS = ['\t', ';', '|', ',', ' '];
const DECLARED_SEPARATOR = /^"?sep=(.)"?\s*$/i;
const VALUE_WORD = /^(?:nan?|n\/a|null|true|false|on|off|)$/i;
/** Matches cells of the header row in which Campbell and SMA loggers state how each column was sampled. */
const SAMPLING_WORD = /^(?:Smp|Avg|Min|Max|Tot|Std|WVc|TM[nx]|SM[nxM]|Analog|Counter|Status|)$/;
const UNIX_TIME = /^1\d{9}(?:\d{3}){0,3}(?:\.\d+)?$/;

export interface Layout {
  separator: string;
  headings: string[];
  /** The header's cells, including empty ones at its end. */
  width?: number;
  /** Each column's unit, from a row of units below the header; empty if there is no such row. */
  units: string[];
  /** The number of the last line before the data. */
  headerEnd: number;
  /** The first rows of data. */
  sample: CsvRecord[];
  /** The rows above the header. */
  titles?: CsvRecord[];
  /** Set if the file's rows must be converted to match `headings`. Call it once per pass over the file to get a fresh row converter. */
  reshape?: () => (record: CsvRecord) => CsvRecord[];
  /** The columns that name the device, unless the user chooses others. */
  deviceColumns?: number[] | undefined;
  /** Whether each row of the file becomes several, which share all cells but the time and the value. */
  isUnpivoted?: boolean;
}

/** Rows of text, and the rows of data that follow them. */
interface Block {
  text: CsvRecord[];
  data: CsvRecord[];
}

/** The separators to try. */
export function separatorsOf(head: readonly string[], { separator }: FileOptions): string[] {
  const given = separator?.replace(/^(?:tab|\\t)$/, '\t') || DECLARED_SEPARATOR.exec(head[0] ?? '')?.[1];
  return given === undefined ? SEPARATORS : [given];
}

/** Finds the separator and the header, below any title and metadata rows. Throws FILE_INVALID. */
export function findLayout(head: readonly string[], options: FileOptions, report: FileReport): Layout {
  if (head.every((line) => line.trim() === '')) throw report.error('the file is empty');
  const lines = DECLARED_SEPARATOR.test(head[0] ?? '') ? head.with(0, '') : head;
  const separators = separatorsOf(head, options);
  const namesTime = ({ cells }: CsvRecord): boolean =>
    cells.length > 1 &&
    (findColumn(cells, [...HEADINGS.time, ...HEADINGS.year]) ?? namedColumn(cells, options.timeColumn ?? 'time')) !==
      undefined;
  const candidates = separators.flatMap((separator) => {
    const records = sampleRecords(lines, separator);
    return blocksOf(records, namesTime).map((block) => {
      const rows = block.text.filter(
        (row, at) =>
          !(isUnitRow(row) || isSamplingRow(row)) || (block.text[at - 1]?.cells.length ?? 0) < row.cells.length,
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
      // Rank the candidate tables. Those with a time heading tie, so the first wins; later headers are checked against it when
      // read.
      const isDated = data[0]?.cells.some(parseDate) ?? false;
      const size = namesTime(header) ? [0, 0, 0] : [header.cells.length, isDated, data.length];
      return [isTable && separator !== ' ', isTable, namesTime(header), ...size];
    },
  );
  const isTable = found !== undefined && found.header.cells.length > 1 && found.data.length > 0;
  const unheaded = isTable ? undefined : unheadedLayout(lines, separators, report);
  if (unheaded !== undefined) return unheaded;
  const hasData = found !== undefined && found.records.at(-1) !== found.header;
  if (!hasData) throw report.error('no header row with rows of data below it');
  const { separator, header, records, text, data } = found;
  if (header.cells.length === 1 && data.length === 0 && /\d/.test(header.cells.join())) {
    throw report.error(
      `no header row was found; add one, or set ${report.option('separator', 'CHARACTER')}`,
      undefined,
      'separator',
    );
  }
  if (header.cells.length > COLUMNS_MAX) throw report.error(`the table exceeds the limit of ${COLUMNS_MAX} columns`);
  const above = records.slice(0, records.indexOf(header)).filter(({ cells }) => !isAnnotation(cells));
  for (const { line, cells } of above) report.warn('skipped text above the header', line, cells.join(separator));
  const below = data.length === 0 ? [] : text.slice(text.indexOf(header) + 1);
  const unitRow = below.find(isUnitRow);
  const rest = below.filter((row) => row.cells[0] === '' && row !== unitRow && !isSamplingRow(row));
  const subheader = rest.find(({ cells }) => header.cells.includes('', 1) || cells.some((cell) => recognize(cell)));
  for (const { line, cells } of rest.filter((row) => row !== subheader))
    report.warn('skipped text below the header', line, cells.join(separator));
  const last = below.findLast((row) => row === unitRow || row.cells[0] === '');
  const headings = subheader ? grouped(subheader.cells, [header], true) : grouped(header.cells, above, false);
  // SMA loggers leave the first heading empty, and put the date format in the unit row; use that as the heading.
  headings[0] ||= cellAt(unitRow?.cells ?? [], 0);
  // A utility may state the unit of its `Value` column above the header.
  const [stated, other] = new Set(above.flatMap(({ cells }) => cells.filter((cell) => /^[kM]?Wh?$/.test(cell))));
  const value = findColumn(headings, [...HEADINGS.value, ...HEADINGS.amount]);
  const titled = headings.map((heading, at) => (at === value && /^\w+$/.test(heading) && !other && stated) || '');
  return {
    separator,
    headings: headings.map((cell) =>
      cell
        .replace(/^#\s*(?=\S)/, '')
        .replace(/\s+/g, ' ')
        .normalize(),
    ),
    units: unitRow?.cells.map(bareUnit).map((unit) => (isUnit(unit) ? unit : '')) ?? titled,
    headerEnd: (last ?? header).line,
    sample: data,
    titles: above,
    width: header.width,
  };
}

/** Numbers the columns of a file whose first row already has a timestamp. */
function unheadedLayout(lines: readonly string[], separators: string[], report: FileReport): Layout | undefined {
  for (const separator of separators) {
    const sample = sampleRecords(lines, separator).filter(({ cells }) => !cells[0]?.startsWith('#'));
    const { cells = [], width = 0, line = 1 } = sample[0] ?? {};
    const time = cells.findIndex((cell) => UNIX_TIME.test(cell) || parseDate(cell));
    if (time < 0 || width < 2 || width > COLUMNS_MAX) continue;
    const option = report.option('rename', 'column2=temperature');
    report.warn(`no header row, so the columns are numbered; ${option} names one`);
    const headings = Array.from({ length: width }, (_, at) => (at === time ? 'time' : `column${at + 1}`));
    return { separator, headings, units: [], headerEnd: line - 1, sample };
  }
  return undefined;
}

/** Prefixes duplicate headings (all, if `isAlways`) with the group name above them. A merged cell fills only its first column. */
function grouped(headings: readonly string[], above: readonly CsvRecord[], isAlways: boolean): string[] {
  const groupOf = ({ cells }: CsvRecord, at: number): string => cells.slice(0, at + 1).findLast(Boolean) ?? '';
  return headings.map((heading, at) => {
    const equal = [...headings.keys()].filter((other) => headings[other] === heading).slice(0, 2);
    const isDistinct = (row: CsvRecord): boolean =>
      row.cells[0] === '' && equal.length > 1 && new Set(equal.map((other) => groupOf(row, other))).size > 1;
    const row = isAlways ? above[0] : above.findLast(isDistinct);
    return row === undefined ? heading : `${groupOf(row, at)} ${heading}`.trim();
  });
}

function blocksOf(records: readonly CsvRecord[], namesTime: (record: CsvRecord) => boolean): Block[] {
  const blocks: Block[] = [];
  for (const record of records) {
    const { cells } = record;
    // A row with numbers is data unless it has a time heading, because headings may be numbers too, such as room numbers.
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
  return standardUnit(cell.replace(/^[([](.*)[)\]]$/, '$1'));
}

function isSamplingRow({ cells }: CsvRecord): boolean {
  return cells[0] === '' && cells.every((cell) => SAMPLING_WORD.test(cell));
}

/** Whether a row lists units. Single letters are not evidence, because V, A and h are also used as headings. */
function isUnitRow({ cells }: CsvRecord): boolean {
  const units = cells.filter((cell) => !/^[a-z]$/i.test(cell) && isUnit(bareUnit(cell)));
  if (cells[0] === 'TS' && cells[1] === 'RN') return true;
  return units.length > 0 && findColumn(cells, ['time', 'timestamp', 'date', 'datetime']) === undefined;
}

/** The first item with the highest rank; ranks compare element by element. */
function best<T>(items: readonly T[], rankOf: (item: T) => (number | boolean)[]): T | undefined {
  const ranked = items.map((item) => ({ item, rank: rankOf(item).map(Number) }));
  return ranked.sort((a, b) => b.rank.map((value, at) => value - (a.rank[at] as number)).find(Boolean) ?? 0)[0]?.item;
}

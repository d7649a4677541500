import { MINUTE_MS } from '../../../base/time/units.ts';
import type { FileReport } from '../report.ts';
import { parseDate } from './dates.ts';
import { DAY_MINUTES, type DayHeader, dayHeaderOf } from './day-header.ts';
import { findColumn, HEADINGS, namedColumn } from './headings.ts';
import { type Layout, separatorsOf } from './layout.ts';
import { parseNumber } from './numbers.ts';
import { type CsvRecord, cellAt, sampleRecords } from './records.ts';
import { TimeColumn, type TimeOptions } from './time-column.ts';

/** The header must lie within this many lines. */
const HEAD_LINES = 100;
/** The most columns that a header may have: one for each minute of the day, and some to spare. */
const COLUMNS_MAX = 1_600;
const SERIAL_DATE = /^[3-5]\d{4}$/;
const DATE_PARTS = [/^(?:year|jahr)$/i, /^(?:month|monat)$/i, /^(?:day|tag)$/i];
const SUMMARY = /total|\bsum|summe|gesamt|\b(?:min|max|mean|average|avg|peak)/i;

/** A table with a row for each day and a column for each time of day. */
export interface DayTable extends DayHeader {
  separator: string;
  headerEnd: number;
  header: CsvRecord;
  dayColumn: number;
  sample: CsvRecord[];
}

/** The columns of the year, month and day, if the date is split and has no time of day. */
function dateParts({ cells }: CsvRecord): number[] {
  const parts = DATE_PARTS.map((heading) => cells.findIndex((cell) => heading.test(cell)));
  return parts.includes(-1) || cells.some((cell) => /^(?:hour|stunde)$/i.test(cell)) ? [] : parts;
}

/** Joins separate year, month and day cells into one date, which replaces the day's cell. */
function joinDate(record: CsvRecord, parts: number[]): CsvRecord {
  const date = parts.map((at) => cellAt(record.cells, at).padStart(2, '0')).join('-');
  if (!/^\d{4}-\d\d-\d\d$/.test(date)) return record;
  return { ...record, cells: record.cells.map((cell, at) => (at === parts[2] ? date : cell)) };
}

export function findDayTable(head: readonly string[], options: TimeOptions, report: FileReport): DayTable | undefined {
  const isDay = (cell = ''): boolean =>
    SERIAL_DATE.test(cell) ||
    Object.values(parseDate(cell)?.localMs ?? {}).some((ms) => ms % (DAY_MINUTES * MINUTE_MS) === 0);
  for (const separator of separatorsOf(head, options).filter((each) => each !== ' ')) {
    const records = sampleRecords(head.slice(0, HEAD_LINES), separator);
    for (const [at, header] of records.entries()) {
      const { cells, line } = header;
      const found = cells.length > COLUMNS_MAX ? undefined : dayHeaderOf(cells);
      if (found === undefined || cells.some(parseDate) || (found.labels === 'numbers' && options.keepNames)) continue;
      const rows = records.slice(at + 1).map((row) => joinDate(row, dateParts(header)));
      const sample = rows.filter((row) => row.cells.some(isDay));
      const named = options.timeColumn
        ? namedColumn(cells, options.timeColumn)
        : findColumn(cells, [...HEADINGS.time, 'day', 'tag']);
      const first = sample[0]?.cells ?? [];
      const dated = [...cells.keys()].filter((column) => parseDate(cellAt(first, column)));
      const dayColumn = [named ?? [], dated].flat().find((column) => isDay(first[column]));
      const isTimed = (row: CsvRecord): boolean => row.cells.some((cell) => /\d:\d/.test(cell) && !isDay(cell));
      // If the rows have their own time of day, numbered columns are a logger's channels rather than hours.
      const isLogger = found.labels === 'numbers' && (dated.length === 0 || rows.some(isTimed));
      if (dayColumn === undefined || isLogger) continue;
      for (const above of records.slice(0, at))
        report.warn('skipped text above the header', above.line, above.cells.join(separator));
      return { ...found, separator, header, headerEnd: line, dayColumn, sample };
    }
  }
  return undefined;
}

/**
 * Returns a layout that splits each day's row of `table` into one row per time and value. It first reads all dates in the file to detect
 * their format. Throws FILE_INVALID.
 */
export async function unpivotDays(
  table: DayTable,
  all: AsyncIterable<CsvRecord[]>,
  options: TimeOptions,
  report: FileReport,
): Promise<Layout> {
  const { separator, headerEnd, header, dayColumn, slots, labels, sample } = table;
  const days = new TimeColumn(cellAt(header.cells, dayColumn), options, report);
  const parts = dateParts(header);
  const dayOf = (record: CsvRecord): string => cellAt(joinDate(record, parts).cells, dayColumn);
  for await (const records of all) for (const record of records) days.survey(dayOf(record), record.line);
  days.settle();
  const others = [...header.cells.keys()].filter(
    (at) => at !== dayColumn && !parts.includes(at) && !slots.some(({ column }) => column === at),
  );
  // Keep the columns that may name a meter, a register or a unit.
  const kept = others.filter((at) => {
    const heading = cellAt(header.cells, at);
    const isBetween = slots.some(({ column }) => column < at) && slots.some(({ column }) => column > at);
    if (!isBetween && !SUMMARY.test(heading)) return true;
    return report.warn(
      isBetween ? 'skipped the columns between the times' : `skipped column "${heading}": it sums up the day`,
    );
  });
  const shiftMs = labels === 'ends' && options.isInstant ? (table.stepMinutes ?? 0) * MINUTE_MS : 0;
  if (labels === 'ends' && shiftMs === 0)
    report.warn('the times were read as the ends of intervals, and each value has the time of its start');
  if (labels === 'starts' && slots.some(({ minute }) => minute > DAY_MINUTES))
    report.warn('the columns after midnight were read as the next day');
  if (labels === 'numbers')
    report.warn(
      `the numbered columns were read as intervals from midnight; ${report.option('keepNames')} makes each a metric`,
    );
  const headings = ['time', 'value', ...kept.map((at) => cellAt(header.cells, at))];
  const unpivot = (record: CsvRecord): CsvRecord[] => {
    const { cells, line } = record;
    const rowOf = (...own: string[]): CsvRecord => ({
      line,
      cells: [...own, ...kept.map((at) => cellAt(cells, at))],
      width: headings.length,
    });
    const day = dayOf(record);
    const dayMs = days.localMs(day);
    if (dayMs === undefined) {
      if (cells.join() === header.cells.join()) return [{ ...rowOf(), cells: headings }];
      if (dayHeaderOf(cells) === undefined)
        return [rowOf(/^[\d.,]+$/.test(day) ? '' : day, cellAt(cells, dayColumn + 1))];
      throw report.error('a table with other columns starts here; put each table in its own file', line);
    }
    const zone = parseDate(day)?.zone ?? '';
    const values = placeValues(table, record, (minute) => days.instantsMs(dayMs + minute * MINUTE_MS, zone), report);
    // biome-ignore lint/style/noRestrictedGlobals: formats a timestamp, and reads no clock
    return values.map(([timeMs, cell]) => rowOf(new Date(timeMs + shiftMs).toISOString(), cell));
  };
  const reshape = (): typeof unpivot => unpivot;
  return {
    separator,
    headerEnd,
    headings,
    units: ['', table.unit],
    sample: sample.flatMap(unpivot),
    reshape,
    isUnpivoted: true,
  };
}

/**
 * Pairs each value in a day's row with its timestamp. When daylight saving makes the day 23 or 25 hours long, some files keep each value
 * under the heading of its clock time, while others list the values consecutively in a shorter or longer row; both are handled.
 * `instantsAt` converts minutes after local midnight to zero, one or two Unix times.
 */
function placeValues(
  { slots, stepMinutes, labels, header }: DayTable,
  { cells, width, line }: CsvRecord,
  instantsAt: (minute: number) => number[],
  report: FileReport,
): [timeMs: number, cell: string][] {
  const isInDay = (minute: number): boolean => labels !== 'numbers' || minute < DAY_MINUTES;
  const instants = slots.map(({ minute }) => (isInDay(minute) ? instantsAt(minute) : []));
  const inOrder = [...new Set(instants.flat())].sort((a, b) => a - b);
  const surplus = stepMinutes === undefined ? 0 : inOrder.length - slots.length;
  const isResized = surplus !== 0 && [width - header.width, cells.length - header.cells.length].includes(surplus);
  const start = slots[0]?.column ?? 0;
  const values = isResized
    ? cells.slice(start, start + inOrder.length)
    : slots.map(({ column }) => cellAt(cells, column));
  const byHeading = slots.map(({ repeat }, at) => instants[at]?.[repeat]);
  const gaps = [...slots.keys()].filter((at) => byHeading[at] === undefined);
  const keepsGaps = gaps.length > 0 && !gaps.some((at) => parseNumber(cellAt(values, at)));
  const endsEarly = surplus < 0 && !values.slice(surplus).some(parseNumber);
  const times = !keepsGaps && (isResized || endsEarly || (labels === 'numbers' && surplus <= 0)) ? inOrder : byHeading;
  if (cells.length > header.cells.length && !isResized)
    throw report.error(
      `the row has more cells than the header; if the clocks changed that day, set ${report.option('timeZone', 'AREA/CITY')}`,
      line,
      'timeZone',
    );
  const advice = `if the file ignores daylight saving, set its offset, such as ${report.option('timeZone', 'UTC+01:00')}`;
  if (times.length < inOrder.length)
    report.warn(`the hour that daylight saving repeats is there only once; ${advice}`, line);
  const placed = values.flatMap((cell, at): [number, string][] => {
    const timeMs = times[at];
    if (timeMs !== undefined) return cell === '' ? [] : [[timeMs, cell]];
    if (!/[1-9]/.test(cell)) return [];
    const heading = cellAt(header.cells, slots[at]?.column);
    const fault = slots[at]?.repeat
      ? 'repeats a time that this day has once; keep one column for each time'
      : `has a value, but this day has no such time; ${advice}`;
    throw report.error(`column "${heading}" ${fault}`, line, ...(slots[at]?.repeat ? [] : ['timeZone']));
  });
  return placed.sort(([a], [b]) => a - b);
}

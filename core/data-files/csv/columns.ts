import type { FileOptions } from '../options.ts';
import type { FileReport } from '../report.ts';
import { isClock, parseDate } from './dates.ts';
import { findColumn, HEADINGS, keyOf, namedColumn } from './headings.ts';
import type { Layout } from './layout.ts';

/** The role of each column. */
export interface Columns {
  /** One column; a date and a time of day; or year, month, day and so on. Empty if time is ignored. */
  time: number[];
  device: number | undefined;
  /** Set for the long format, where each row holds one metric. */
  long: { metric: number; value: number; unit: number | undefined } | undefined;
}

const DATE_PARTS = [/^(month|mo|mm)$/, /^(day|dy|dd)$/, /^(hour|hr|hh)$/, /^(minute|min|mn|mm)$/, /^(second|sec|ss)$/];

/** Throws FILE_INVALID if a named or required column is absent. */
export function findColumns(layout: Layout, options: FileOptions, needsTime: boolean, report: FileReport): Columns {
  const { headings } = layout;
  const available = `available: ${headings.join(', ')}`;
  const named = (name: string | undefined): number | undefined => {
    if (name === undefined) return undefined;
    const column = namedColumn(headings, name);
    if (column === undefined) throw report.error(`no column "${name}"; ${available}`);
    return column;
  };
  const time = needsTime ? timeColumns(layout, named(options.timeColumn)) : [];
  if (needsTime && time.length === 0)
    throw report.error(`no timestamp column; set ${report.option('timeColumn', 'NAME')}; ${available}`);
  const device = named(options.deviceColumn) ?? findColumn(headings, HEADINGS.device);
  const [metric, value, unit] = [HEADINGS.metric, HEADINGS.value, HEADINGS.unit].map((keys) =>
    findColumn(headings, keys),
  );
  const isLong = metric !== undefined && value !== undefined && metric !== device;
  return { time, device, long: isLong ? { metric, value, unit } : undefined };
}

function timeColumns({ headings, sample }: Layout, chosen: number | undefined): number[] {
  const where = (test: (cell: string) => boolean): number[] =>
    [...headings.keys()].filter((column) => sample.filter((row) => test(row[column] ?? '')).length * 2 > sample.length);
  const isTitled = (column: number): boolean => HEADINGS.time.includes(keyOf(headings[column] ?? ''));
  const first = (columns: number[]): number | undefined => columns.find(isTitled) ?? columns[0];
  const year = findColumn(headings, HEADINGS.year);
  const main =
    chosen ?? findColumn(headings, HEADINGS.time) ?? where((cell) => parseDate(cell) !== undefined)[0] ?? year;
  if (main === undefined) return [];
  if (main === year) {
    const absent = DATE_PARTS.findIndex((part, at) => !part.test(keyOf(headings[year + 1 + at] ?? '')));
    const length = 1 + (absent < 0 ? DATE_PARTS.length : absent);
    return length < 3 ? [] : Array.from({ length }, (_, at) => year + at);
  }
  const clocks = where(isClock);
  if (clocks.includes(main) || !where((cell) => parseDate(cell)?.hasClock !== false).includes(main)) {
    const days = where((cell) => parseDate(cell)?.hasClock === false);
    // 10.03.26 can be either; an unrelated time of day, such as a sunrise, must not join the date.
    const day =
      days.includes(main) && keyOf(headings[main] ?? '') !== 'time'
        ? main
        : first(days.filter((column) => column !== main));
    const clock =
      day === main ? clocks.find((column) => column !== day && (isTitled(column) || column === day + 1)) : main;
    if (day !== undefined && clock !== undefined && clocks.includes(clock)) return [day, clock];
  }
  return [main];
}

/** The timestamp of a row as one text. */
export function timeText(cells: readonly string[], { time }: Columns): string {
  if (time.length === 1) return cells[time[0] as number] ?? '';
  if (time.length === 2) {
    const day = cells[time[0] as number];
    const clock = cells[time[1] as number];
    return day && clock ? `${day} ${clock}` : '';
  }
  const parts = time.map((column) => cells[column] ?? '');
  if (parts.length === 0 || parts.includes('')) return '';
  const [year, month, day, hour = 0, minute = 0, second = 0] = parts;
  return `${year}-${month}-${day} ${hour}:${minute}:${second}`;
}

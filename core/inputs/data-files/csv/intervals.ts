import type { FileReport } from '../report.ts';
import { type Columns, timeText } from './columns.ts';
import { isClock, parseDate } from './dates.ts';
import { END } from './headings.ts';
import type { Layout } from './layout.ts';
import { cellAt } from './records.ts';

const NUMERIC_TIME = /^(?:\d{5}|\d{10,19})(?:[.,]\d+)?$/;

/** Returns a function that gives a row's end as a date or a time of day; undefined if the rows have no end. Throws FILE_INVALID. */
export function endReader({ headings, sample }: Layout, columns: Columns, report: FileReport) {
  const { time, dropped, isPeriod } = columns;
  const last = time.slice(-1);
  if (isPeriod)
    return (cells: readonly string[]): string =>
      cellAt(cells, last[0])
        .slice(timeText(cells, { ...columns, time: last }).length)
        .replace(/^\D+/, '');
  const ends = [...headings.keys()].filter(
    (at) => END.test(cellAt(headings, at)) && ![...time, ...dropped].includes(at),
  );
  const holding = (test: (cell: string) => unknown): number[] =>
    ends.filter((at) => sample.filter(({ cells }) => test(cellAt(cells, at))).length * 2 > sample.length);
  const start = timeText(sample[0]?.cells ?? [], columns);
  const isLikeStart = (cell: string): boolean => NUMERIC_TIME.test(cell) && cell.slice(0, 2) === start.slice(0, 2);
  const [day] = holding(NUMERIC_TIME.test(start) ? isLikeStart : parseDate);
  const differs = (at: number): boolean =>
    sample.some(({ cells }) => parseDate(cellAt(cells, at)) && cells[at] !== cellAt(cells, day));
  const other = ends.find((at) => headings[at] === cellAt(headings, day) && differs(at));
  if (other !== undefined)
    throw report.error(`two tables have a column "${headings[other]}"; put each table in its own file`);
  const own = [day ?? [], holding(isClock).find((at) => at !== day) ?? []].flat();
  const endOf = (cells: readonly string[]): string => own.map((at) => cells[at]).join(' ');
  // An end that all rows share is that of the download.
  const isShared = sample.length > 2 && new Set(sample.map(({ cells }) => endOf(cells))).size === 1;
  return own.length === 0 || isShared ? undefined : endOf;
}

/** A column that numbers the hours of a date: the clock's from 0, or the elapsed ones from 1. */
export function hourColumn(
  { headings, sample }: Layout,
  columns: Columns,
): { at: number; isClock: boolean } | undefined {
  const at = headings.findIndex((heading) => /^(?:hour(?: ending)?|h?ora|stunde|heure|uur)$/i.test(heading));
  const dated = at < 0 ? [] : sample.filter(({ cells }) => parseDate(timeText(cells, columns))?.hasClock === false);
  const hours = new Set(dated.map(({ cells }) => Number(cells[at] || Number.NaN)));
  return hours.has(23) && hours.has(0) !== hours.has(24) ? { at, isClock: hours.has(0) } : undefined;
}

import { standardUnit } from '../../../protocol/index.ts';
import type { FileOptions } from '../options.ts';
import { isQuantity } from '../quantities.ts';
import type { FileReport } from '../report.ts';
import { isClock, parseDate } from './dates.ts';
import { END, findColumn, HEADINGS, isFluxHeader, isOwnExport, keyOf, namedColumn } from './headings.ts';
import type { Layout } from './layout.ts';
import { isUnit, parseNumber } from './numbers.ts';
import { cellAt } from './records.ts';

export interface Columns {
  /** The timestamp's columns: one; a date and a time of day; or year, month, day and so on. Empty if time is ignored. */
  time: number[];
  /** Whether time cells hold a range, such as `00:00 to 01:00`; its start is the timestamp. */
  isPeriod: boolean;
  /** Whether the time of day 00:00 ends its date, as 24:00 does. */
  isLateMidnight: boolean;
  /** The columns whose cells together name the device. */
  device: number[];
  /** The columns whose cells together name the metric, in the long format (one metric per row). */
  metric: number[];
  /** The column that holds the values in the long format. `unit` is the column that holds units. */
  value: number | undefined;
  unit: number | undefined;
  /** The tag and measurement columns of an InfluxDB 2 export that has tags. */
  influxTags: number[] | undefined;
  dropped: number[];
  /** Whether SeriesFinder inferred a device column from the data. */
  isSplit?: true;
}

/** Matches the end of a range such as `2026-03-01 00:00 to 01:00`. A bare dash may start a UTC offset; see CLOCK_END. */
const PERIOD_END =
  /(?<=\d:\d\d.{0,12}|\d[-./]\d+[-./]\d+)(?: (?:to|until|bis|au?|à|tot|[-–~/](?= \d+[-./]| \d+:.*$)) |\/(?=\d{4}-))\d.*$/;
const CLOCK_END = /(?<=(?:^| )\d\d?:\d\d)[-–]\d\d?:\d\d$/;
const MIDNIGHT = /^0?0:00(?::00)?$/;
const DATE_PARTS = [/^(month|mo|mm)$/, /^(day|dy|dd)$/, /^(hour|hr|hh)$/, /^(minute|min|mn|mm)$/, /^(second|sec|ss)$/];

/** Throws FILE_INVALID if a named or required column is absent. */
export function findColumns(
  layout: Layout,
  options: FileOptions & { isReplay?: boolean; dropped: number[] },
  report: FileReport,
): Columns {
  const available = `available: ${layout.headings.join(', ')}`;
  const isFlux = isFluxHeader(layout.headings);
  const isUnused = (heading: string, at: number): boolean =>
    options.dropped.includes(at) ||
    (at === 0 && isOwnExport(layout.headings) && options.timeColumn === undefined) ||
    (isFlux && /^(?:|result|table|_start|_stop)$/.test(heading));
  const headings = layout.headings.map((heading, at) => (isUnused(heading, at) ? '' : heading));
  const named = (option: string, name: string | undefined): number[] | undefined =>
    (name !== undefined && headings.includes(name) ? [name] : name?.split(','))?.map((each) => {
      const column = namedColumn(headings, each);
      if (column === undefined) throw report.error(`no column "${each}"; ${available}`, undefined, option);
      return column;
    });
  const found = (keys: readonly string[]): number[] => [findColumn(headings, keys) ?? []].flat();
  const sample = layout.sample.map(({ cells }) => cells);
  const periods = [...headings.keys()].filter((at) => isPeriodColumn(sample.map((cells) => cellAt(cells, at))));
  const starts = sample.map((cells) => cells.map((cell, at) => (periods.includes(at) ? startOf(cell) : cell)));
  // In a file of `lattice data export`, `time` is local and lacks the milliseconds.
  const exact = isOwnExport(layout.headings) ? layout.headings.indexOf('time_utc') : undefined;
  const chosen = options.timeColumn === undefined ? exact : namedColumn(layout.headings, options.timeColumn);
  const time = timeColumns(headings, starts, chosen ?? named('timeColumn', options.timeColumn)?.[0]);
  if ((!options.isReplay || options.timeColumn !== undefined) && time.length === 0)
    throw report.error(
      `no timestamp column; set ${report.option('timeColumn', 'NAME')}; ${available}`,
      undefined,
      'timeColumn',
    );
  const device =
    named('deviceColumn', options.deviceColumn) ??
    layout.deviceColumns?.filter((at) => headings[at]) ??
    found(HEADINGS.device);
  const hasUnits = (at: number): boolean => sample.every((cells) => !cells[at] || isUnit(standardUnit(cells[at])));
  const means = found(HEADINGS.unit).length > 0 ? found(['mean', 'avg', 'average']) : [];
  const isLong = found(HEADINGS.value).length + means.length > 0;
  const metric =
    named('metricColumn', options.metricColumn) ??
    found(HEADINGS.metric).filter((at) => isLong && !device.includes(at));
  // In an InfluxDB 1 export with a single `value` field, the measurement (column `name`) is used as the metric.
  const isLone = sample.every((cells) => cells.slice(headings.indexOf('time') + 1).filter(parseNumber).length <= 1);
  const isMeasurement = /^name,(?:tags,)?time,/.test(headings.join()) && isQuantity(sample[0]?.[0] ?? '');
  if (isLong && isLone && isMeasurement && metric.length === 0 && !device.includes(0)) metric.push(0);
  // Also look for units in the measurement column, because Home Assistant names InfluxDB measurements after their unit.
  const units = [
    ...found(HEADINGS.unit),
    ...(metric.length > 0 ? found(['name', 'measurement']).filter(hasUnits) : []),
  ];
  const isOpen = (at: number): boolean => !time.includes(at) && !device.includes(at) && !metric.includes(at);
  const [value] = [...found(HEADINGS.value), ...found(HEADINGS.amount), ...means].filter(isOpen);
  const tags = [...headings.keys()].filter(
    (at) => /^(?!_|$)|^_measurement$/.test(headings[at] ?? '') && !time.includes(at),
  );
  const isInflux = headings[metric[0] ?? -1] === '_field' && tags.some((at) => headings[at] !== '_measurement');
  return {
    time,
    isPeriod: time.some((at) => periods.includes(at)),
    isLateMidnight: endsDates(sample, time),
    device,
    metric,
    value,
    unit: units.find(
      (at) => isOpen(at) && (metric.length > 0 || sample.some((cells) => isUnit(standardUnit(cells[at] ?? '')))),
    ),
    influxTags: isInflux && !options.keepNames ? tags : undefined,
    dropped: [...headings.keys()].filter((at) => isUnused(layout.headings[at] ?? '', at)),
  };
}

/** Whether cells hold time ranges. In `00:00-01:00` the end differs between rows, which a UTC offset would not. */
function isPeriodColumn(cells: readonly string[]): boolean {
  const [first = '', second = ''] = cells;
  if ([first, second].some((cell) => cell.length < 100 && PERIOD_END.test(cell))) return true;
  return CLOCK_END.test(first) && CLOCK_END.test(second) && first.slice(-5) !== second.slice(-5);
}

/** Whether each 00:00 follows a row from the last hour of the same date. */
function endsDates(sample: readonly string[][], [day, clock, other]: number[]): boolean {
  const midnights = [...sample.keys()].filter((at) => MIDNIGHT.test(cellAt(sample[at] ?? [], clock)));
  const isLate = (at: number): boolean => {
    const [before = [], row = []] = [sample[at - 1], sample[at]];
    return cellAt(before, clock).startsWith('23:') && cellAt(before, day) === cellAt(row, day);
  };
  return other === undefined && midnights.length > 0 && midnights.every(isLate);
}

function startOf(cell: string): string {
  return cell.length < 100 ? cell.replace(/\s+/g, ' ').replace(PERIOD_END, '').replace(CLOCK_END, '') : cell;
}

function timeColumns(headings: string[], sample: string[][], chosen: number | undefined): number[] {
  const where = (test: (cell: string) => boolean): number[] =>
    [...headings.keys()].filter((column) => sample.filter((row) => test(row[column] ?? '')).length * 2 > sample.length);
  const isTitled = (column: number): boolean => HEADINGS.time.includes(keyOf(headings[column] ?? ''));
  const isPartner = (clock: number, day: number): boolean =>
    keyOf(headings[clock] ?? '') === keyOf(headings[day] ?? '');
  const stamp = headings.findIndex((heading) => /^timestamp/i.test(heading));
  const first = (columns: number[]): number | undefined => columns.find(isTitled) ?? columns[0];
  const year = findColumn(headings, HEADINGS.year);
  const dated = where((cell) => parseDate(cell) !== undefined);
  const isStart = (at: number): boolean => /from|start|begin|v[ao]n|fra|d[eé]but|desde/i.test(cellAt(headings, at));
  const main =
    chosen ??
    findColumn(headings, HEADINGS.time) ??
    (END.test(cellAt(headings, dated[0])) ? dated.find(isStart) : undefined) ??
    dated[0] ??
    (stamp < 0 ? year : stamp) ??
    where((cell) => /^\d{5}/.test(cell)).find((at) => /^(?:from|start)$/i.test(cellAt(headings, at)));
  if (main === undefined) return [];
  if (main === year) {
    const absent = DATE_PARTS.findIndex((part, at) => !part.test(keyOf(headings[year + 1 + at] ?? '')));
    const length = 1 + (absent < 0 ? DATE_PARTS.length : absent);
    return length < 3 ? [] : Array.from({ length }, (_, at) => year + at);
  }
  const clocks = where(isClock);
  if (clocks.includes(main) || !where((cell) => parseDate(cell)?.hasClock !== false).includes(main)) {
    const days = where((cell) => parseDate(cell)?.hasClock === false);
    // Pair a date column with its time of day, but not with an unrelated one such as a sunrise. `10.03.26` parses as either.
    const day =
      days.includes(main) && keyOf(headings[main] ?? '') !== 'time'
        ? main
        : first(days.filter((column) => column !== main));
    const clock =
      day === main
        ? clocks.find((column) => column !== day && (isTitled(column) || column === day + 1 || isPartner(column, day)))
        : main;
    // Rows that share a date are timed by their start, wherever its column is.
    const isShared = day === main && new Set(sample.map((row) => row[day])).size * 2 <= sample.length;
    const isEnd = (at?: number): boolean => END.test(cellAt(headings, at));
    const start =
      isShared && clocks.some(isEnd) && (clock === undefined || isEnd(clock)) ? clocks.find(isStart) : undefined;
    if (start !== undefined) return [main, start];
    if (day !== undefined && clock !== undefined && clocks.includes(clock)) return [day, clock];
  }
  return [main];
}

export function timeText(row: readonly string[], { time, isPeriod, isLateMidnight }: Columns): string {
  const cells = isPeriod ? row.map(startOf) : row;
  if (time.length === 1) return cells[time[0] as number] ?? '';
  if (time.length === 2) {
    const day = cells[time[0] as number];
    const clock = cells[time[1] as number];
    return day && clock ? `${day} ${isLateMidnight ? clock.replace(MIDNIGHT, '24:00') : clock}` : '';
  }
  const parts = time.map((column) => cells[column] ?? '');
  if (parts.length === 0 || parts.includes('')) return '';
  const [year, month, day, hour = 0, minute = 0, second = 0] = parts;
  return `${year}-${month}-${day} ${hour}:${minute}:${second}`;
}

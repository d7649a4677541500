import { fieldName, isMetricName, isTimeZone, type MetricValue } from '../../protocol/index.ts';
import type { FileReport } from '../report.ts';
import { headOf, type TextFile, twoPasses } from '../text-file.ts';
import { type Columns, findColumns, timeText } from './columns.ts';
import { findLayout, HEAD_LINES, type Layout } from './layout.ts';
import { parseNumber } from './numbers.ts';
import { type CsvRecord, readRecords } from './records.ts';
import { TimeColumn, type TimeOptions } from './time-column.ts';
import { ValueColumn } from './value-column.ts';

/** Half of the fields that the store allows in one measurement by default. */
const METRICS_MAX = 500;
const DEVICES_MAX = 100_000;
const RESERVED = new Set(['ts', 'seq', 'boot', 'tq', 'time', 'site', 'device', '_field', '_measurement']);

export interface TableOptions extends TimeOptions {
  /** For a replay: no text, the device column is ordinary, `Temperature` keeps its case, and time needs `timeColumn`. */
  isReplay?: boolean;
}

export interface TableRow {
  line: number;
  /** Since 1970; 0 if time is ignored. */
  timeNs: bigint;
  /** Empty without a device column. */
  device: string;
  /** The row's metric in the long format; otherwise empty. */
  series: string;
  values: Record<string, MetricValue>;
}

export interface Table {
  metrics: string[];
  devices: string[];
  /** The number of rows, before any is skipped. */
  rowCount: number;
  /** In file order. Can be iterated once. */
  rows: AsyncIterable<TableRow>;
  /** The same rows, without a promise for each. Iterate one of the two, and each batch to its end. */
  batches: AsyncIterable<Iterable<TableRow>>;
}

/**
 * Reads CSV in two streaming passes. The first settles the formats from the whole file, so an ambiguous file is refused
 * (FILE_INVALID) before any row is used. Everything that is skipped goes to the file's report.
 */
export async function readTable(file: TextFile, options: TableOptions): Promise<Table> {
  const { report } = file;
  if (!isTimeZone(options.timeZone ?? 'UTC'))
    throw report.error(`unknown time zone "${options.timeZone}"; an example is Europe/Berlin`);
  const layout = findLayout(await headOf(file, HEAD_LINES), options, report);
  const reader = new RowReader(layout, options, report);
  const [first, second] = twoPasses(file);
  let rowCount = 0;
  for await (const records of readRecords(first, layout, report)) {
    for (const record of records) reader.survey(record);
    rowCount += records.length;
  }
  // Lazy, so that a caller's warnings and the reader's come in file order.
  function* rowsOf(records: readonly CsvRecord[]): Generator<TableRow> {
    for (const record of records) {
      const row = reader.read(record);
      if (row !== undefined) yield row;
    }
  }
  async function* batches(): AsyncGenerator<Iterable<TableRow>> {
    let left = rowCount;
    for await (const records of readRecords(second, layout, report)) {
      yield rowsOf(records.slice(0, left));
      const appended = records[left];
      if (appended !== undefined) return report.skip('rows that were appended during the read', appended.line);
      left -= records.length;
    }
  }
  async function* rows(): AsyncGenerator<TableRow> {
    for await (const batch of batches()) yield* batch;
  }
  return { metrics: reader.settle(), devices: [...reader.devices], rowCount, rows: rows(), batches: batches() };
}

class RowReader {
  readonly devices = new Set<string>();
  readonly #layout: Layout;
  readonly #options: TableOptions;
  readonly #report: FileReport;
  readonly #columns: Columns;
  readonly #time: TimeColumn | undefined;
  readonly #valueColumns: number[];
  readonly #missing: Set<string | number>;
  readonly #values: ValueColumn[] = [];
  /** By series, then by column number. */
  readonly #bySeries = new Map<string, ValueColumn[]>();
  readonly #names = new Map<ValueColumn, string>();

  constructor(layout: Layout, options: TableOptions, report: FileReport) {
    const { isReplay, timeColumn, missing = [] } = options;
    const { headings } = layout;
    this.#layout = layout;
    this.#options = options;
    this.#report = report;
    this.#missing = new Set(missing.flatMap((text) => [text, numberOf(text) ?? text]));
    this.#columns = findColumns(layout, options, !isReplay || timeColumn !== undefined, report);
    const { time, device, long } = this.#columns;
    this.#time =
      time.length === 0 ? undefined : new TimeColumn(time.map((at) => headings[at]).join(' '), options, report);
    const special = [...time, isReplay ? undefined : device, long?.metric, long?.unit];
    // Home Assistant adds a column for each attribute of a thermostat; other long tables add only tags.
    const hasAttributes = long === undefined || /entity/i.test(headings[long.metric] ?? '');
    this.#valueColumns = [...headings.keys()].filter((at) => {
      if (special.includes(at)) return false;
      const isValue = headings[at] !== '' && (hasAttributes || at === long.value);
      if (!isValue)
        report.warn(
          headings[at]
            ? `skipped column "${headings[at]}": it is not the value column`
            : `skipped column ${at + 1}: it has no heading`,
        );
      return isValue;
    });
    if (long === undefined) for (const at of this.#valueColumns) this.#addColumn(at, '');
  }

  survey(record: CsvRecord): void {
    const { cells, line } = record;
    if (this.#isHeader(record) || this.#problemOf(cells) !== undefined) return;
    this.#time?.survey(timeText(cells, this.#columns), line);
    this.devices.add(cellAt(cells, this.#columns.device));
    if (this.devices.size > DEVICES_MAX)
      throw this.#report.error(`the table exceeds the limit of ${DEVICES_MAX} devices`, line);
    this.#eachValue(cells, (column, cell, unit) => column.survey(cell, unit, line));
  }

  /** Returns the names of the metrics. */
  settle(): string[] {
    const report = this.#report;
    const { decimal, isReplay } = this.#options;
    if (this.devices.size === 0) {
      const [cells = []] = this.#layout.sample;
      throw report.error(`no usable row; the first is ${this.#problemOf(cells) ?? 'empty'}`);
    }
    this.#time?.settle();
    const columns = this.#values;
    const marks = new Set(columns.flatMap((column) => [...column.marks]));
    for (const column of columns) column.settle(marks, decimal, !isReplay);
    for (const column of columns) {
      const skip = (reason: string): void => report.warn(`skipped column "${column.label}": ${reason}`);
      if (RESERVED.has(column.label)) skip('the name is reserved');
      else if (column.type === 'empty') skip('it has no values');
      else if (column.type === 'text' && isReplay) skip('it is not numeric');
      else this.#names.set(column, this.#nameOf(column, columns));
    }
    if (this.#names.size === 0) throw report.error(`no numeric column among ${this.#layout.headings.join(', ')}`);
    return [...this.#names.values()];
  }

  read(record: CsvRecord): TableRow | undefined {
    const { cells, line } = record;
    const report = this.#report;
    if (this.#isHeader(record)) return void report.warn('skipped a repeated header or a comment', line);
    const skip = (what: string): undefined => void report.skip(what, line, cells.join(this.#layout.separator));
    const problem = this.#problemOf(cells);
    if (problem !== undefined) return skip(problem);
    const device = cellAt(cells, this.#columns.device);
    const series = cellAt(cells, this.#columns.long?.metric);
    const timeNs =
      this.#time === undefined
        ? 0n
        : this.#time.read(timeText(cells, this.#columns), series === '' ? device : `${device}\n${series}`);
    if (timeNs === undefined) return skip('a row without a valid timestamp');
    if (record.width < this.#layout.headings.length) report.warn('the row is shorter than the header', line);
    const values: TableRow['values'] = {};
    this.#eachValue(cells, (column, cell, unit) => {
      const name = this.#names.get(column);
      const value = name === undefined ? undefined : column.read(cell, unit, line);
      if (name !== undefined && value !== undefined) values[name] = value;
    });
    if (Object.keys(values).length === 0) report.warn('the row has no values', line);
    return { line, timeNs, device, series, values };
  }

  /** Loggers repeat the header after a restart. A different header would silently change the meaning of the columns. */
  #isHeader({ cells, line }: CsvRecord): boolean {
    const { headings } = this.#layout;
    if (cells[0]?.startsWith('#') && /^#(?![A-Z/0]+[!?]?$|\d)/.test(cells[0])) return true;
    if (headings[0] === cells[0] && headings.every((heading, at) => heading === cells[at])) return true;
    const timeHeading = cellAt(headings, this.#columns.time[0]);
    if (timeHeading === '' || !cells.includes(timeHeading) || cells.some((cell) => /^\d/.test(cell))) return false;
    throw this.#report.error('a table with other columns starts here; put each table in its own file', line);
  }

  #problemOf(cells: readonly string[]): string | undefined {
    const { long } = this.#columns;
    if (cells.length > this.#layout.headings.length)
      return 'a row with more cells than the header, as an unquoted decimal comma causes';
    if (this.#layout.separator === ' ' && cells.length < this.#layout.headings.length)
      return 'a row with a gap in an unknown column';
    if (long !== undefined && !cells[long.metric]) return 'a row without a metric name';
    return undefined;
  }

  #eachValue(cells: readonly string[], use: (column: ValueColumn, cell: string, unit: string) => void): void {
    const { long } = this.#columns;
    const series = cellAt(cells, long?.metric);
    const columns = this.#bySeries.get(series);
    for (const at of this.#valueColumns) {
      const cell = cells[at];
      if (!cell || (this.#missing.size > 0 && this.#missing.has(numberOf(cell) ?? cell))) continue;
      const unit = at === long?.value ? cellAt(cells, long.unit).normalize('NFKC') : cellAt(this.#layout.units, at);
      use(columns?.[at] ?? this.#addColumn(at, series), cell, unit);
    }
  }

  #addColumn(at: number, series: string): ValueColumn {
    const columns = this.#bySeries.get(series) ?? [];
    if (this.#values.length >= METRICS_MAX)
      throw this.#report.error(`the table exceeds the limit of ${METRICS_MAX} metrics`);
    const heading = at === this.#columns.long?.value ? '' : cellAt(this.#layout.headings, at);
    const column = new ValueColumn([series, heading].filter(Boolean).join('.'), this.#report);
    columns[at] = column;
    this.#bySeries.set(series, columns);
    this.#values.push(column);
    return column;
  }

  /** A known quantity gets its name from the metric table, and any other column its heading. Two never share a name. */
  #nameOf(column: ValueColumn, all: readonly ValueColumn[]): string {
    const { label, metric } = column;
    // The store's text fields end in _text, and a field has one type.
    const typed = label.replace(/(?<=.)_text$/, column.type === 'text' ? '' : '_text_value');
    const wanted = fieldName(this.#options.isReplay && isMetricName(label) ? label : (metric ?? typed));
    const taken = new Set([
      ...this.#names.values(),
      ...all.map((other) => other.label).filter((other) => other !== label),
    ]);
    let name = wanted;
    for (let number = 2; taken.has(name); number++) name = fieldName(`${wanted}_${number}`);
    if (name !== wanted) this.#report.warn(`column "${label}" was named ${name}, because ${wanted} is taken`);
    return name;
  }
}

function cellAt(cells: readonly string[], column: number | undefined): string {
  return column === undefined || column >= cells.length ? '' : (cells[column] as string);
}

/** Lets the placeholder -200 match -200,0. */
function numberOf(cell: string): number | undefined {
  const number = parseNumber(cell);
  return number?.point || number?.comma;
}

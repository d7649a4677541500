import { HOUR_MS } from '../../../base/time/units.ts';
import { isProbeMarker, type MetricValue, standardUnit } from '../../../protocol/index.ts';
import { ColumnChoices } from '../column-choices.ts';
import { recognize } from '../quantities.ts';
import type { FileReport } from '../report.ts';
import { type LineBatches, passesOf, type TextFile } from '../text-file.ts';
import { isMeterUnit } from '../units.ts';
import { type Columns, findColumns, timeText } from './columns.ts';
import { findDayTable, unpivotDays } from './day-rows.ts';
import { fieldNames } from './field-names.ts';
import { joinFluxTables } from './flux-tables.ts';
import { END, findColumn, HEADINGS, isFluxHeader, isOwnExport, splitUnit, statisticColumns } from './headings.ts';
import { endReader, hourColumn } from './intervals.ts';
import { findLayout, HEAD_LINES, type Layout } from './layout.ts';
import { nem12Layout } from './nem12.ts';
import { parseNumber } from './numbers.ts';
import { type CsvRecord, cellAt, csvHeadOf, readRecords } from './records.ts';
import { type Series, seriesReader } from './series.ts';
import { SeriesFinder } from './series-finder.ts';
import { TimeColumn, type TimeOptions } from './time-column.ts';
import { ValueColumn } from './value-column.ts';

/** The most metrics in a file: half of the store's default limit on fields per measurement. */
const METRICS_MAX = 500;
const DEVICES_MAX = 100_000;

export interface TableOptions extends TimeOptions {
  /** Reads for a replay: keeps a probe's error values, and accepts a table without timestamps. */
  isReplay?: boolean;
  /** With `isReplay`: skips the timestamps. */
  ignoresTime?: boolean;
}

export interface TableRow {
  line: number;
  /** Unix time in ns; 0 if time is ignored. */
  timeNs: bigint;
  /** The length of the row's interval, if the file gives its end. */
  lengthMs?: number | undefined;
  /** The device name; empty if the file has no device column. */
  device: string;
  /** The row's metric in the long format; otherwise empty. */
  series: string;
  values: Record<string, MetricValue>;
}

export interface Table {
  metrics: string[];
  /** The unit of each metric that has one, after any conversion. */
  units: Map<string, string>;
  hasTime: boolean;
  /** Whether the rows are intervals, timed at their start. */
  hasIntervals: boolean;
  /** Whether they are intervals, or a metric is in a meter's unit. */
  isMetered: boolean;
  /** Whether the time's heading calls it an end. */
  isEndTime: boolean;
  isMidnight: (timeMs: number) => boolean;
  devices: string[];
  /** The number of rows, before any is skipped. */
  rowCount: number;
  /** In file order. Can be iterated once. */
  rows: AsyncIterable<TableRow>;
  /** The same rows in batches, which avoids a promise per row. Use either this or `rows`, and consume each batch fully. */
  batches: AsyncIterable<Iterable<TableRow>>;
}

/**
 * Reads CSV in two streaming passes. The first detects the formats from the whole file, so an ambiguous file is rejected
 * (FILE_INVALID) before any row is used. It is repeated if a column that identifies series is found only after the first rows.
 * Everything that is skipped goes to the file's report.
 */
export async function readTable(file: TextFile, options: TableOptions): Promise<Table> {
  const { report } = file;
  const head = await csvHeadOf(file, HEAD_LINES);
  const pass = passesOf(file);
  const layout = await layoutOf(head, pass, options, report);
  async function* allRecords(): AsyncGenerator<CsvRecord[]> {
    const reshape = layout.reshape?.();
    for await (const records of readRecords(pass(), layout, report)) yield reshape ? records.flatMap(reshape) : records;
  }
  const choices = new ColumnChoices(options, report);
  const dropped = [...layout.headings.keys()].filter((at) => choices.isDropped(cellAt(layout.headings, at)));
  const settings = {
    ...options,
    dropped,
    ...(layout.isUnpivoted && { timeColumn: 'time', dateFormat: undefined }),
  };
  let columns = findColumns(layout, settings, report);
  let reader: RowReader;
  let rowCount = 0;
  for (let isSample = true; ;) {
    reader = new RowReader(layout, columns, settings, choices, report);
    rowCount = 0;
    for await (const records of isSample ? [layout.sample] : allRecords()) {
      for (const record of records) reader.survey(record);
      rowCount += records.length;
    }
    const split = reader.finder?.split();
    if (split === undefined && !isSample) break;
    columns = split ?? columns;
    isSample &&= split !== undefined;
  }
  // Converts rows lazily, so that the caller's warnings and the reader's are in file order.
  function* rowsOf(records: readonly CsvRecord[]): Generator<TableRow> {
    for (const record of records) {
      const row = reader.read(record);
      if (row !== undefined) yield row;
    }
  }
  async function* batches(): AsyncGenerator<Iterable<TableRow>> {
    let left = rowCount;
    for await (const records of allRecords()) {
      yield rowsOf(records.slice(0, left));
      const appended = records[left];
      if (appended !== undefined) return report.skip('rows that were appended during the read', appended.line);
      left -= records.length;
    }
  }
  async function* rows(): AsyncGenerator<TableRow> {
    for await (const batch of batches()) yield* batch;
  }
  return { ...reader.settle(), devices: [...reader.devices], rowCount, rows: rows(), batches: batches() };
}

/** Detects the layout. That takes an extra pass over the file for a table with a row for each day, or an InfluxDB 2 export. */
async function layoutOf(
  head: readonly string[],
  pass: () => LineBatches | string[][],
  options: TableOptions,
  report: FileReport,
): Promise<Layout> {
  const nem12 = nem12Layout(head, options, report);
  if (nem12 !== undefined) return nem12;
  const days = findDayTable(head, options, report);
  if (days !== undefined) return unpivotDays(days, readRecords(pass(), days, report), options, report);
  const layout = findLayout(head, options, report);
  if (!isFluxHeader(layout.headings)) return layout;
  return joinFluxTables(layout, readRecords(pass(), { ...layout, headerEnd: 0 }, report), report);
}

class RowReader {
  readonly devices = new Set<string>();
  readonly finder: SeriesFinder | undefined;
  readonly #seriesOf: (cells: readonly string[]) => Series;
  readonly #choices: ColumnChoices;
  readonly #layout: Layout;
  readonly #options: TableOptions;
  readonly #report: FileReport;
  readonly #columns: Columns;
  readonly #time: TimeColumn | undefined;
  readonly #valueColumns: number[];
  readonly #unused: number[];
  readonly #missing: Set<string | number>;
  readonly #values: ValueColumn[] = [];
  /** The value columns by series, then by column index. */
  readonly #bySeries = new Map<string, ValueColumn[]>();
  #names = new Map<ValueColumn, string>();
  /** The value columns to which the file's unit column applies. */
  readonly #unitOwners: (number | undefined)[];
  readonly #meterUnits: ReturnType<typeof meterUnitColumns>;
  readonly #endOf: ReturnType<typeof endReader>;
  readonly #hour: ReturnType<typeof hourColumn>;

  constructor(layout: Layout, columns: Columns, options: TableOptions, choices: ColumnChoices, report: FileReport) {
    const { ignoresTime, oneSeries, missing = [] } = options;
    const { headings, sample } = layout;
    const { time, device, metric, value, unit, dropped, influxTags } = columns;
    this.#layout = layout;
    this.#columns = columns;
    this.#options = options;
    this.#choices = choices;
    this.#report = report;
    this.#missing = new Set(missing.flatMap((text) => [text, numberOf(text) ?? text]));
    this.#time =
      time.length === 0 || ignoresTime
        ? undefined
        : new TimeColumn(time.map((at) => headings[at]).join(' '), options, report, layout.titles);
    this.#seriesOf = seriesReader(headings, columns, options);
    const isRepeatedHour = (position: number): boolean => this.#time?.isRepeatedHour(position) ?? false;
    this.finder =
      !this.#time || oneSeries || influxTags ? undefined : new SeriesFinder(layout, columns, isRepeatedHour);
    const isLong = (metric.length > 0 || layout.isUnpivoted) && value !== undefined;
    const before = (unit ?? 0) - 1;
    const statistics = unit === undefined ? [] : statisticColumns(headings);
    this.#unitOwners = [isLong ? value : recognize(headings[before] ?? '') && before, ...statistics];
    this.#meterUnits = meterUnitColumns(layout);
    this.#endOf = this.#time && endReader(layout, columns, report);
    this.#hour = this.#time && hourColumn(layout, columns);
    const special = [time, device, metric, dropped, influxTags ?? [], isLong ? (unit ?? []) : []].flat();
    // Besides the value column, a long-format table keeps Home Assistant attribute columns and decimal ones such as a cost, not
    // tags.
    const isEntity = /entity/i.test(cellAt(headings, metric[0])) && !headings.includes('domain');
    const isMeasured = (at: number): boolean =>
      !layout.isUnpivoted && sample.some(({ cells }) => /^\W?\d+[.,]\d+$/.test(cellAt(cells, at)));
    const others = [...headings.keys()].filter((at) => !special.includes(at));
    this.#valueColumns = others.filter(
      (at) => headings[at] !== '' && (!isLong || isEntity || at === value || statistics.includes(at) || isMeasured(at)),
    );
    this.#unused = others.filter((at) => !this.#valueColumns.includes(at));
    if (metric.length === 0) for (const at of this.#valueColumns) this.#addColumn(at, '');
  }

  survey(record: CsvRecord): void {
    const { cells, line } = record;
    if (cells[0] === this.#layout.headings[0] && this.#isHeader(record)) this.finder?.sections.noteHeader(line);
    if (this.#isHeader(record) || this.#problemOf(cells) !== undefined) return void this.finder?.surveyTitle(record);
    // A table of intervals may have an empty row for the hour that daylight saving skips.
    const isEmpty = this.#endOf && !cells.some(parseNumber);
    const surveyed = this.#time?.survey(this.#timeText(cells), line, isEmpty);
    const position = surveyed && surveyed + this.#elapsedMs(cells);
    const series = this.#seriesOf(cells);
    if (this.devices.add(series.device).size > DEVICES_MAX)
      throw this.#report.error(`the table exceeds the limit of ${DEVICES_MAX} devices`, line);
    if (position === undefined) this.finder?.surveyTitle(record);
    else this.finder?.survey(record, series.key, position);
    this.#eachValue(cells, series, (column, cell, unit) => column.survey(cell, unit, line));
  }

  /** Chooses each column's format and name after the first pass, and describes the table. */
  settle(): Omit<Table, 'devices' | 'rowCount' | 'rows' | 'batches'> {
    const report = this.#report;
    const { decimal, keepNames = false } = this.#options;
    const { headings, sample } = this.#layout;
    for (const at of this.#unused)
      report.warn(
        headings[at]
          ? `skipped column "${headings[at]}": it is not the value column`
          : `skipped column ${at + 1}: it has no heading`,
      );
    if (this.devices.size === 0)
      throw report.error(`no usable row; the first is ${this.#problemOf(sample[0]?.cells ?? []) ?? 'empty'}`);
    this.#choices.checkUsed(this.#values.map(({ label }) => label));
    this.#time?.settle();
    this.finder?.check(report);
    const columns = this.#values.filter(({ choice }) => !choice.isDropped);
    const marks = new Set(columns.flatMap((column) => [...column.marks]));
    const isUngrouped = isOwnExport(headings);
    // Semicolons and dotted dates are the style of the locales that group thousands with a point.
    const mayGroupByPoint =
      this.#layout.separator === ';' || /^\d\d?\. ?\d\d?\. ?\d\d/.test(this.#timeText(sample[0]?.cells ?? []));
    // A final letter names a probe or a phase rather than a unit if its neighbour exists too, as with Temp_E and Temp_F.
    const neighbourOf = (letter: string) => String.fromCharCode(letter.charCodeAt(0) + (/a/i.test(letter) ? 1 : -1));
    const isLettered = (label: string): boolean => {
      const other = label.replace(/[CF]$|(?<=[ _])A$|(?<=\()[ABC](?=\)$)/i, neighbourOf);
      return other !== label && headings.includes(other);
    };
    for (const column of columns)
      column.settle(marks, {
        decimal,
        isUngrouped,
        mayGroupByPoint,
        keepsName: keepNames,
        isLettered: isLettered(column.label),
      });
    for (const names of [this.devices, this.#bySeries.keys()]) {
      const seen = new Map<string, string>();
      for (const name of names) {
        const key = name
          .normalize('NFKC')
          .toLowerCase()
          .replace(/\s|\.$/g, '');
        if (seen.has(key)) report.warn(`"${seen.get(key)}" and "${name}" look alike, but are kept apart`);
        seen.set(key, name);
      }
    }
    for (const role of ['device', 'metric'] as const)
      for (const at of this.#columns[role]) report.mapping.push({ from: cellAt(headings, at), to: `(${role})` });
    this.#names = fieldNames(columns, report);
    if (this.#names.size === 0) throw report.error(`no numeric column among ${headings.join(', ')}`);
    const units = new Map(
      [...this.#names].flatMap(([{ storedUnit }, name]) => (storedUnit ? [[name, storedUnit] as const] : [])),
    );
    const hasIntervals = Boolean(this.#endOf ?? this.#hour ?? this.#layout.isUnpivoted);
    const isMetered = hasIntervals || [...units.values()].some(isMeterUnit);
    const isEndTime = this.#columns.time.some((at) => END.test(cellAt(headings, at)));
    if (this.#time) this.#time.isUnique = isMetered;
    const isMidnight = (timeMs: number): boolean => this.#time?.isMidnight(timeMs) ?? false;
    return {
      metrics: [...this.#names.values()],
      units,
      hasTime: this.#time !== undefined,
      hasIntervals,
      isMetered,
      isEndTime,
      isMidnight,
    };
  }

  read(record: CsvRecord): TableRow | undefined {
    const { cells, line } = record;
    const report = this.#report;
    if (this.#isHeader(record)) return void report.warn('skipped a repeated header or a comment', line);
    const skip = (what: string): undefined => void report.skip(what, line, cells.join(this.#layout.separator));
    const problem = this.#problemOf(cells);
    if (problem !== undefined) return skip(problem);
    const series = this.#seriesOf(cells);
    if (series.isAttribute)
      return void report.warn('skipped an attribute of a Home Assistant entity', line, series.metric);
    const start = this.#timeText(cells);
    const timeNs = this.#time === undefined ? 0n : this.#time.read(start, series.key);
    if (timeNs === undefined) return skip('a row without a valid timestamp');
    if (record.width < this.#layout.headings.length) report.warn('the row is shorter than the header', line);
    if (cells.length > this.#layout.headings.length) report.warn('skipped a cell without a heading', line);
    const values: TableRow['values'] = {};
    let isEmpty = true;
    this.#eachValue(cells, series, (column, cell, unit) => {
      const name = this.#names.get(column);
      const value = name === undefined ? undefined : column.read(cell, unit, line);
      if (name === undefined || value === undefined) return;
      const isConverted = column.quantity !== undefined && column.unit !== '';
      // An import skips a probe's error values, such as -127. A replay keeps them, to send what the device sent.
      if (!this.#options.isReplay && isProbeMarker(name, value, column.unit || undefined, isConverted))
        return report.warn(`skipped an unplugged probe's error value in "${column.label}"`, line, cell);
      values[name] = value;
      isEmpty = false;
    });
    if (isEmpty) report.warn('the row has no values', line);
    const row: TableRow = { line, timeNs, device: series.device, series: series.metric, values };
    if (this.#hour) row.timeNs += BigInt(this.#elapsedMs(cells)) * 1_000_000n;
    if (this.#endOf) row.lengthMs = this.#time?.lengthMs(start, Number(timeNs / 1_000_000n), this.#endOf(cells));
    return row;
  }

  #timeText(cells: readonly string[]): string {
    const text = timeText(cells, this.#columns);
    if (this.#hour === undefined) return text;
    const hour = cellAt(cells, this.#hour.at);
    return /^\d\d?$/.test(hour) ? `${text} ${this.#hour.isClock ? hour : 0}:00` : '';
  }

  #elapsedMs(cells: readonly string[]): number {
    return this.#hour?.isClock === false ? (Number(cells[this.#hour.at]) - 1) * HOUR_MS : 0;
  }

  /** Whether a row is a comment or a repeated header, as after a logger's restart. Throws for a header with other columns. */
  #isHeader({ cells, line }: CsvRecord): boolean {
    const { headings } = this.#layout;
    if (cells[0]?.startsWith('#') && /^#(?![A-Z/0]+[!?]?$|\d)/.test(cells[0])) return true;
    if (headings[0] === cells[0] && headings.every((heading, at) => heading === cells[at])) return true;
    const timeHeading = cellAt(headings, this.#columns.time[0]);
    if (timeHeading === '' || !cells.includes(timeHeading) || cells.some((cell) => /^\d/.test(cell))) return false;
    throw this.#report.error('a table with other columns starts here; put each table in its own file', line);
  }

  #problemOf(cells: readonly string[]): string | undefined {
    const { metric, unit } = this.#columns;
    const { headings, separator, width = 0 } = this.#layout;
    if (cells.length > Math.max(headings.length, separator === ',' ? 0 : width))
      return 'a row with more cells than the header, as an unquoted decimal comma causes';
    if (separator === ' ' && cells.length < headings.length) return 'a row with a gap in an unknown column';
    if (metric.length > 0 && metric[0] !== unit && !cells[metric[0] as number]) return 'a row without a metric name';
    return undefined;
  }

  #eachValue(
    cells: readonly string[],
    series: Series,
    use: (column: ValueColumn, cell: string, unit: string) => void,
  ): void {
    if (series.isAttribute) return;
    const { unit } = this.#columns;
    const columns = this.#bySeries.get(series.metric);
    for (const at of this.#valueColumns) {
      const cell = cells[at];
      if (!cell || (this.#missing.size > 0 && this.#missing.has(numberOf(cell) ?? cell))) continue;
      const stated =
        this.#meterUnits[at] !== undefined
          ? standardUnit(cellAt(cells, this.#meterUnits[at]))
          : this.#unitOwners.includes(at) && (series.unit || (unit !== undefined && standardUnit(cellAt(cells, unit))));
      use(columns?.[at] ?? this.#addColumn(at, series.metric), cell, stated || cellAt(this.#layout.units, at));
    }
  }

  #addColumn(at: number, series: string): ValueColumn {
    const columns = this.#bySeries.get(series) ?? [];
    if (this.#values.length >= METRICS_MAX)
      throw this.#report.error(`the table exceeds the limit of ${METRICS_MAX} metrics`);
    const heading = cellAt(this.#layout.headings, at);
    const isValue = series !== '' && at === this.#columns.value;
    const label = isValue ? series : [series, heading].filter(Boolean).join('.');
    const { name, unit, isDropped } = this.#choices.of(label);
    // In the long format, the unit may be stated for the whole column of values, in its heading or by the user.
    const stated = unit ?? (isValue ? this.#choices.of(heading).unit : undefined);
    const column = new ValueColumn(label, heading, { name, unit: stated, isDropped }, this.#report);
    columns[at] = column;
    this.#bySeries.set(series, columns);
    this.#values.push(column);
    return column;
  }
}

/**
 * For each column, the one that holds its unit, if that is a meter's: the next one, or any if no other column has changing numbers.
 * Under an unknown heading, every cell must be a unit of energy or m³.
 */
function meterUnitColumns({ headings, sample }: Layout): (number | undefined)[] {
  const cellsOf = (at: number): string[] => [...new Set(sample.flatMap(({ cells }) => cells[at] || []))];
  const units = [...headings.keys()].filter((at) =>
    findColumn([cellAt(headings, at)], HEADINGS.unit) === 0
      ? cellsOf(at).some((cell) => isMeterUnit(standardUnit(cell)))
      : cellsOf(at).length > 0 && cellsOf(at).every((cell) => /^(?:[kM]?Wh|m[3³])$/.test(standardUnit(cell))),
  );
  const isFree = units.length === 1 && !cellsOf(Number(units[0]) - 1).some(parseNumber);
  const changing = isFree ? [...headings.keys()].filter((at) => cellsOf(at).filter(parseNumber).length > 1) : [];
  return headings.map((heading, at) => {
    if (!/^energy$/i.test(heading) && recognize(heading, 'kWh')) return undefined;
    if (units.includes(at + 1)) return at + 1;
    const isLone = changing.length === 1 && changing[0] === at && !splitUnit(heading).unit && !recognize(heading);
    return isLone && !/[ck]ost|pri[cjxs]|pre[ic]/i.test(heading) ? units[0] : undefined;
  });
}

/** Parses a cell with either decimal mark, so that the missing-value marker -200 also matches `-200,0`. */
function numberOf(cell: string): number | undefined {
  const number = parseNumber(cell);
  return number?.point || number?.comma;
}

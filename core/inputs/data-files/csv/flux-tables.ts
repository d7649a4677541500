import type { FileReport } from '../report.ts';
import { findColumn, HEADINGS, isAnnotation, isFluxHeader } from './headings.ts';
import { COLUMNS_MAX, HEAD_LINES, type Layout } from './layout.ts';
import { type CsvRecord, cellAt } from './records.ts';

/*
 * InfluxDB 2 starts a new table, with its own annotations and header, whenever the tags or the type of the values change.
 * https://docs.influxdata.com/influxdb/v2.7/reference/syntax/annotated-csv/
 */

const NAME_TAG = /^(?:sensor|name|logger|probe|meter|room|location)$/i;
const NO_TAG = /^(?:_.*|result|table|)$/;
/** The most series that are remembered for choosing the tags that name devices, and for detecting series with several query results. */
const SERIES_MAX = 10_000;

/** Reads the whole file, and returns the layout of one table that has the columns of all its tables. Throws FILE_INVALID. */
export async function joinFluxTables(
  first: Layout,
  all: AsyncIterable<CsvRecord[]>,
  report: FileReport,
): Promise<Layout> {
  const headings = [...first.headings];
  const reshape = (): ((record: CsvRecord) => CsvRecord[]) => aligner(headings, report);
  const align = reshape();
  const sample: CsvRecord[] = [];
  const table = headings.indexOf('table');
  let hasOtherColumns = false;
  for await (const records of all) {
    hasOtherColumns ||= records.some(({ cells }) => isFluxHeader(cells) && cells.join() !== first.headings.join());
    for (const row of records.flatMap(align)) {
      if (cellAt(row.cells, table) === '' && row.cells[0] !== '') continue;
      const isNewSeries = row.cells[table] !== sample.at(-1)?.cells[table] || row.width !== sample.at(-1)?.width;
      if (sample.length < (isNewSeries ? SERIES_MAX : HEAD_LINES)) sample.push(row);
    }
  }
  const deviceColumns = hasOtherColumns ? namingTags(headings, sample) : undefined;
  return { ...first, headings, sample, headerEnd: 0, reshape, deviceColumns };
}

/** Returns a function that moves each row's cells to their place in `headings`, to which it adds new columns. */
function aligner(headings: string[], report: FileReport): (record: CsvRecord) => CsvRecord[] {
  let own: string[] = [];
  let places: number[] = [];
  let defaults: string[] = [];
  const separate = resultSeparator(headings);
  return ({ cells, line }) => {
    if (cells[0] === '#default') defaults = cells.with(0, '');
    if (isAnnotation(cells)) return [];
    if (cells.at(-2) === 'error' && cells.at(-1) === 'reference')
      throw report.error('InfluxDB reported an error here, so the export is incomplete', line);
    if (isFluxHeader(cells)) {
      own = cells.map((cell) => cell.replace(/\s+/g, ' ').normalize());
      if (own.length > COLUMNS_MAX || headings.push(...own.filter((name) => !headings.includes(name))) > COLUMNS_MAX)
        throw report.error(`the tables exceed the limit of ${COLUMNS_MAX} columns`, line);
      places = headings.map((heading) => own.indexOf(heading));
      return [];
    }
    if (own.length === 0) return [];
    // Surplus cells stay at the end, so that the row is reported as too long.
    const aligned = places.map((at) => cells[at] || defaults[at] || '').concat(cells.slice(own.length));
    return [{ line, cells: separate(aligned), width: aligned.length }];
  };
}

/**
 * A query may yield several results for one series, such as `mean` and `max`. Returns a function that appends the name of each result
 * but the first to a row's field.
 */
function resultSeparator(headings: readonly string[]): (cells: string[]) => string[] {
  const firstResults = new Map<string, string>();
  const isKey = (heading: string): boolean =>
    heading === '_field' || heading === '_measurement' || !NO_TAG.test(heading);
  return (cells) => {
    const [field, result] = [headings.indexOf('_field'), cellAt(cells, headings.indexOf('result'))];
    if (!cells[field] || result === '') return cells;
    const key = cells.filter((cell, at) => cell !== '' && isKey(cellAt(headings, at))).join('\n');
    if (!firstResults.has(key) && firstResults.size < SERIES_MAX) firstResults.set(key, result);
    return (firstResults.get(key) ?? result) === result ? cells : cells.with(field, `${cells[field]}_${result}`);
  };
}

/**
 * Chooses the tag columns that name devices when a file's tables have different tags. It takes tags such as `sensor` that every row has,
 * provided that rows which agree on them never conflict in another tag. Using all tags instead would split a sensor into two devices if
 * only one of its tables had a `floor` tag.
 */
function namingTags(headings: readonly string[], rows: readonly CsvRecord[]): number[] | undefined {
  if (!headings.includes('_field') || findColumn(headings, [...HEADINGS.device, 'entityid']) !== undefined)
    return undefined;
  const tags = [...headings.keys()].filter((at) => !NO_TAG.test(cellAt(headings, at)));
  const naming = tags.filter((at) => NAME_TAG.test(cellAt(headings, at)) && rows.every(({ cells }) => cells[at]));
  const seen = new Map<string, string>();
  const isDetermined = ({ cells }: CsvRecord): boolean =>
    tags.every((at) => {
      const value = cells[at];
      return (
        !value || seen.getOrInsertComputed([at, ...naming.map((tag) => cells[tag])].join('\n'), () => value) === value
      );
    });
  return naming.length > 0 && rows.every(isDetermined) ? naming : undefined;
}

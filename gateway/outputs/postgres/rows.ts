import { MEASUREMENTS, type Point, textField } from '../../../core/protocol/index.ts';
import { KEY, TABLE, timeColumns, VALUES } from './table.ts';

/** One metric of a reading. */
export interface Row {
  /** The point's position in the write. */
  index: number;
  reading: { device: string; site: string; time: string; ns: number; seq?: string; boot?: string; tq?: string };
  metric: string;
  value?: number;
  text?: string;
}

const TEXT_SUFFIX = textField('');

/**
 * The rows of a reading; none for other measurements. A number and the text that it was parsed from share a row. Calls `refuse` for the
 * values that PostgreSQL is known to reject, since finding them by bisection takes many statements.
 */
export function rowsOf(point: Point, index: number, refuse: (row: Row, reason: string) => void): Row[] {
  if (point.measurement !== MEASUREMENTS.reading) return [];
  const { device = '', site = '', ...otherTags } = point.tags;
  const [time, ns] = timeColumns(point.timeNs);
  const reading: Row['reading'] = { device, site, time, ns };
  const rows = new Map<string, Row>();
  const { fields } = point;
  for (const [name, value] of Object.entries(fields)) {
    const isText = typeof value === 'string';
    if (name === 'seq' ? typeof value === 'bigint' : isText && (name === 'boot' || name === 'tq')) {
      reading[name as 'seq' | 'boot' | 'tq'] = String(value).replaceAll('\0', '\ufffd');
      continue;
    }
    const metric = isText && name.endsWith(TEXT_SUFFIX) ? name.slice(0, -TEXT_SUFFIX.length) : name;
    const row = rows.get(metric) ?? { index, reading, metric };
    if (Object.keys(otherTags).length > 0) refuse(row, 'the table has no column for tags other than site and device');
    else if (isText && value.includes('\0')) refuse(row, 'PostgreSQL cannot store the character NUL in text');
    else rows.set(metric, Object.assign(row, isText ? { text: value } : { value: Number(value) }));
  }
  return [...rows.values()];
}

const COLUMNS = [...KEY, ...VALUES].join(', ');
const valuesIn = (table: string): string => VALUES.map((column) => `${table}.${column}`).join(', ');

/** Keeps the last of a batch's rows for each key. Sorting also keeps concurrent writers from deadlocking. */
const INSERT = `INSERT INTO ${TABLE} AS stored (${COLUMNS})
  SELECT DISTINCT ON (${KEY.join(', ')}) ${COLUMNS} FROM unnest(
    $1::text[] COLLATE "C", $2::timestamptz[], $3::smallint[], $4::text[] COLLATE "C", $5::text[] COLLATE "C",
    $6::float8[], $7::text[], $8::bigint[], $9::text[], $10::text[]) WITH ORDINALITY AS given (${COLUMNS}, nth)
  ORDER BY ${KEY.join(', ')}, nth DESC ON CONFLICT`;
const OVERWRITE = `${INSERT} (${KEY.join(', ')}) DO UPDATE SET (${VALUES.join(', ')}) = (${valuesIn('excluded')})
  WHERE (${valuesIn('stored')}) IS DISTINCT FROM (${valuesIn('excluded')})`;

/** A repeated row changes nothing. A different value for the same key replaces the old one, as in the store, if the role may edit. */
export function insertOf(rows: readonly Row[], mayEdit: boolean): { text: string; values: unknown[] } {
  const columnOf = (name: string): unknown[] =>
    name === 'metric' || name === 'value' || name === 'text'
      ? rows.map((row) => row[name])
      : rows.map(({ reading }) => reading[name as keyof Row['reading']]);
  // Naming the key in ON CONFLICT would need the SELECT privilege.
  return { text: mayEdit ? OVERWRITE : `${INSERT} DO NOTHING`, values: [...KEY, ...VALUES].map(columnOf).map(arrayOf) };
}

/** Without escapes, a JSON array differs from PostgreSQL's only in its brackets, and takes a fraction of the time of `pg`'s encoder. */
function arrayOf(values: unknown[]): string | unknown[] {
  const json = JSON.stringify(values);
  return json.includes('\\') ? values : `{${json.slice(1, -1)}}`;
}

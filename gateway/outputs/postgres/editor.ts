import { hasCondition, isWholeReading, selectsField } from '../../../core/history/index.ts';
import { rawFieldOf, textField } from '../../../core/protocol/index.ts';
import type { DeviceSpan, HistoryEditor } from '../types.ts';
import { KEY, TABLE, timeColumns, VALUES } from './table.ts';

type Query = <Result>(text: string, values: unknown[]) => Promise<Result[]>;
/** The parameters of WITHIN. */
type Page = [site: string, device: string, from: string, to: string];

const PAGE_ROWS = 10_000;
const WITHIN = 'site = $1 AND device = $2 AND time >= $3 AND time < $4';
const CONTENT = `time, ns, metric, ${VALUES.join(', ')}`;

const NEXT_PAGE = `SELECT to_json(max(time) + interval '1 microsecond') AS until, array_agg(DISTINCT metric) AS metrics
  FROM (SELECT time, metric FROM ${TABLE} WHERE ${WITHIN} ORDER BY time FETCH FIRST ${PAGE_ROWS} ROWS WITH TIES) page`;

/** Skips through the index from device to device, where DISTINCT would read the whole table. */
const DEVICES = `WITH RECURSIVE found (name) AS (SELECT min(device) FROM ${TABLE}
  UNION ALL SELECT (SELECT min(device) FROM ${TABLE} WHERE device > name) FROM found WHERE name IS NOT NULL)
  SELECT name FROM found WHERE name IS NOT NULL`;

/* `(… IN …) IS TRUE` is planned as a hash lookup. As a join, it can take quadratic time while the table's statistics are outdated. */
const REMOVE = `WITH removed AS (DELETE FROM ${TABLE} WHERE site = $1 AND device = $2 AND time = ANY($3::timestamptz[])
  AND ((time, ns) IN (SELECT * FROM unnest($3, $4::smallint[]))) IS TRUE RETURNING time, ns)
  SELECT count(DISTINCT (time, ns))::int AS readings FROM removed`;

const DELETE_VALUES = `DELETE FROM ${TABLE} WHERE ${WITHIN} AND ((time, ns, metric) IN (
  SELECT time, ns, unnest(ARRAY[metric, metric || '${rawFieldOf('')}']) FROM ${TABLE} WHERE ${WITHIN} AND metric = ANY($5)
  AND ($6 OR value = $7 OR value > $8 OR value < $9))) IS TRUE`;

const DELETE_TEXTS = `WITH removed AS (DELETE FROM ${TABLE} WHERE ${WITHIN} AND metric = ANY($5) AND value IS NULL)
  UPDATE ${TABLE} SET text = NULL WHERE ${WITHIN} AND metric = ANY($5) AND value IS NOT NULL AND text IS NOT NULL`;

/** As in the store, a reading with the timestamp of another one goes a nanosecond later, unless that is its own copy. */
const MOVE = `WITH moved AS (DELETE FROM ${TABLE} WHERE ${WITHIN} RETURNING ${CONTENT}),
  others AS (SELECT ${CONTENT} FROM ${TABLE} WHERE ${WITHIN.replace('$2', '$5')} EXCEPT SELECT * FROM moved)
  INSERT INTO ${TABLE} (${[...KEY, ...VALUES].join(', ')})
  SELECT $5, time + later / 1000 * interval '1 microsecond', later % 1000, metric, $1, ${VALUES.join(', ')}
  FROM (SELECT *, ns + ((time, ns) IN (SELECT time, ns FROM others))::int AS later FROM moved) placed ON CONFLICT DO NOTHING`;

/** Edits a page of rows at a time, so that no statement runs into the timeout or holds its locks for long. */
export function editorOf(query: Query): HistoryEditor {
  async function* pagesOf({ site, device, fromMs, toMs, onProgress }: DeviceSpan): AsyncGenerator<[Page, string[]]> {
    for (let from = new Date(fromMs).toISOString(); ;) {
      const rest: Page = [site, device, from, new Date(toMs).toISOString()];
      const [next] = await query<{ until: string | null; metrics: string[] }>(NEXT_PAGE, rest);
      if (!next?.until) return;
      yield [[site, device, from, next.until], next.metrics];
      from = next.until;
      onProgress(`${device}, at ${from.slice(0, 10)}`);
    }
  }
  return {
    devices: async () => (await query<{ name: string }>(DEVICES, [])).map(({ name }) => name),
    async remove({ site, device, timesNs }) {
      let removed = 0;
      for (let at = 0; at < timesNs.length; at += PAGE_ROWS) {
        const times = timesNs.slice(at, at + PAGE_ROWS).map(timeColumns);
        const values = [site, device, times.map(([time]) => time), times.map(([, ns]) => ns)];
        removed += (await query<{ readings: number }>(REMOVE, values))[0]?.readings ?? 0;
      }
      return removed;
    },
    async erase(span, erasure) {
      const { value, above, below } = erasure;
      const isAny = !hasCondition(erasure);
      for await (const [page, metrics] of pagesOf(span)) {
        const selected = metrics.filter((metric) => selectsField(erasure, metric));
        const texts = metrics.filter((metric) => isAny && selectsField(erasure, textField(metric)));
        if (isWholeReading(erasure)) await query(`DELETE FROM ${TABLE} WHERE ${WITHIN}`, page);
        else if (selected.length > 0) await query(DELETE_VALUES, [...page, selected, isAny, value, above, below]);
        if (texts.length > 0) await query(DELETE_TEXTS, [...page, texts]);
      }
    },
    async move(span, to) {
      for await (const [page] of pagesOf(span)) await query(MOVE, [...page, to]);
    },
  };
}

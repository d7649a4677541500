import { messageOf } from '../errors/index.ts';
import { quoteIdentifier, type Series } from '../store-client/index.ts';
import { bucketStart } from '../time/index.ts';
import { type FieldRow, PAGE_VALUES, READING, type Scan, type Source } from './source.ts';

/** Steps per query. Even at several readings a second, this many hours stay below the store's `queryPointsMax`. */
const STEPS_MAX = 1_000;

const quoted = (text: string): string => `'${text.replace(/['\\]/g, '\\$&').replace(/\n/g, '\\n')}'`;

/** Reads the embedded store or InfluxDB in short queries, so that a slow client holds nothing in the store. */
export function influxQlSource(query: (text: string) => Promise<Series[]>, site: string, hasRollups: boolean): Source {
  const run = async (statement: string): Promise<Series | undefined> => {
    // The policies of rollups do not exist until rollups have run.
    const orNone = (error: unknown) =>
      /retention policy not found/.test(messageOf(error)) ? [] : Promise.reject(error);
    return (await query(statement).catch(orNone))[0];
  };
  const from = ({ device, level }: Pick<Scan, 'device' | 'level'>): string =>
    `FROM ${level ? `"${level}".` : ''}"${READING}" WHERE "site" = ${quoted(site)} AND "device" = ${quoted(device)}`;
  const select = async (scan: Scan, rest: string, columns = scan.fields.map(quoteIdentifier)): Promise<FieldRow[]> => {
    if (scan.fromMs >= scan.toMs || columns.length === 0) return [];
    const times = `time >= ${BigInt(scan.fromMs) * 1_000_000n} AND time < ${BigInt(scan.toMs) * 1_000_000n}`;
    return ((await run(`SELECT ${columns.join(',')} ${from(scan)} AND ${times} ${rest}`))?.values ?? []) as FieldRow[];
  };
  const firstMs = async (scan: Scan): Promise<number | undefined> => (await select(scan, 'LIMIT 1'))[0]?.[0];
  return {
    hasRollups,
    firstMs,
    async devices() {
      // Without a time condition, InfluxDB 3 lists only the devices of the last day.
      const where = `WHERE "site" = ${quoted(site)} AND time > 0`;
      const tags = await run(`SHOW TAG VALUES FROM "${READING}" WITH KEY = "device" ${where}`);
      return (tags?.values ?? []).map(([, name]) => String(name));
    },
    async fields(device) {
      const fields = new Map<string, boolean>();
      for (const level of hasRollups ? (['1h', undefined] as const) : [undefined]) {
        const last = await run(`SELECT last(${level ? '/_last$/' : '*'}) ${from({ device, level })}`);
        for (const [at, value] of (last?.values[0] ?? []).entries()) {
          const name = last?.columns[at]?.slice('last_'.length, level && -'_last'.length);
          if (name && value !== null) fields.set(name, typeof value === 'number');
        }
      }
      return fields;
    },
    async *rows(scan) {
      const pageRows = Math.ceil(PAGE_VALUES / scan.fields.length);
      // Readings may share a millisecond, so a page starts at the last one's and skips those that it has seen.
      for (let [fromMs, seen] = [scan.fromMs, 0]; ; ) {
        const rows = await select({ ...scan, fromMs }, `LIMIT ${seen + pageRows}`);
        yield rows.slice(seen);
        if (rows.length < seen + pageRows) return;
        fromMs = (rows.at(-1) as FieldRow)[0];
        seen = rows.length - rows.findIndex(([timeMs]) => timeMs === fromMs);
      }
    },
    async lastPositiveMs(scan) {
      return (
        await select(scan, `AND ${quoteIdentifier(scan.fields[0] ?? '')} > 0 ORDER BY time DESC LIMIT 1`)
      )[0]?.[0];
    },
    async *steps(scan, stepMs) {
      const columns = ['min', 'max', 'sum', 'count', 'last'].map(
        (part) => `${part}(${quoteIdentifier(scan.fields[0] ?? '')})`,
      );
      for (let fromMs = await firstMs(scan); fromMs !== undefined; ) {
        const toMs = Math.min(scan.toMs, bucketStart(fromMs, stepMs) + STEPS_MAX * stepMs);
        const rows = await select({ ...scan, fromMs, toMs }, `GROUP BY time(${stepMs}ms) fill(none)`, columns);
        yield rows.filter((row) => row[4]);
        fromMs = await firstMs({ ...scan, fromMs: toMs });
      }
    },
  };
}

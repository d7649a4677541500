import { messageOf } from '../base/errors/index.ts';
import { bucketStart, DAY_MS } from '../base/time/index.ts';
import { quoteIdentifier, quoteLiteral, type ReadScan, type Series } from '../clients/store-client/index.ts';
import { columnSource, type PlainSource } from './column-source.ts';
import { type FieldRow, PAGE_STEPS, PAGE_VALUES, READING, type Scan, type SurveySource } from './source.ts';

const DAYS_MAX = 40;

/** Reads the embedded store or InfluxDB in short queries, so that a slow client holds nothing in the store. */
export function influxQlSource(
  query: (text: string) => Promise<Series[]>,
  site: string,
  hasRollups: boolean,
  readScan?: ReadScan,
): SurveySource {
  // The retention policies that hold rollups do not exist until the first rollup has run, so treat a missing policy as an empty result.
  const all = (statement: string): Promise<Series[]> =>
    query(statement).catch((error) =>
      /retention policy not found/.test(messageOf(error)) ? [] : Promise.reject(error),
    );
  const run = async (statement: string): Promise<Series | undefined> => (await all(statement))[0];
  const levels = hasRollups ? (['1h', undefined] as const) : [undefined];
  const table = (level: Scan['level']): string => `FROM ${level ? `"${level}".` : ''}"${READING}"`;
  const from = ({ device, level }: Pick<Scan, 'device' | 'level'>): string =>
    `${table(level)} WHERE "site" = ${quoteLiteral(site)} AND "device" = ${quoteLiteral(device)}`;
  const select = async (scan: Scan, rest: string, columns = scan.fields.map(quoteIdentifier)): Promise<FieldRow[]> => {
    if (scan.fromMs >= scan.toMs || columns.length === 0) return [];
    const times = `time >= ${BigInt(scan.fromMs) * 1_000_000n} AND time < ${BigInt(scan.toMs) * 1_000_000n}`;
    return ((await run(`SELECT ${columns.join(',')} ${from(scan)} AND ${times} ${rest}`))?.values ?? []) as FieldRow[];
  };
  const firstMs = async (scan: Scan): Promise<number | undefined> => (await select(scan, 'LIMIT 1'))[0]?.[0];
  async function* steps(scan: Scan, stepMs: number, stepsMax = PAGE_STEPS): AsyncGenerator<FieldRow[]> {
    const columns = ['min', 'max', 'sum', scan.level ? 'sum' : 'count', 'last'].map(
      (part, at) => `${part}(${quoteIdentifier(scan.fields[scan.level ? at : 0] ?? '')})`,
    );
    for (let fromMs = await firstMs(scan); fromMs !== undefined;) {
      const toMs = Math.min(scan.toMs, bucketStart(fromMs, stepMs) + stepsMax * stepMs);
      const rows = await select({ ...scan, fromMs, toMs }, `GROUP BY time(${stepMs}ms) fill(none)`, columns);
      yield rows.filter((row) => row[4]);
      fromMs = await firstMs({ ...scan, fromMs: toMs });
    }
  }
  async function fieldsOfEach(
    devices: readonly string[],
    only?: readonly string[],
  ): Promise<Map<string, Map<string, boolean>>> {
    const found = new Map(devices.map((device) => [device, new Map<string, boolean>()]));
    const anyOf = devices.map((device) => `"device" = ${quoteLiteral(device)}`).join(' OR ');
    const selected = devices.length === 1 ? anyOf : `(${anyOf}) GROUP BY "device"`;
    for (const level of levels) {
      const pattern = (only && hasRollups ? `^(${only.join('|')})` : '') + (level ? '_last' : '');
      const last = `SELECT last(${pattern ? `/${pattern}$/` : '*'}) ${table(level)}`;
      for (const { tags, columns, values } of await all(
        `${last} WHERE "site" = ${quoteLiteral(site)} AND ${selected}`,
      )) {
        const fields = found.get(tags?.['device'] ?? (devices[0] as string));
        for (const [at, value] of (values[0] ?? []).entries()) {
          const name = columns[at]?.slice('last_'.length, level && -'_last'.length);
          if (name && value !== null) fields?.set(name, typeof value === 'number');
        }
      }
    }
    return found;
  }
  const plain: PlainSource = {
    hasRollups,
    firstMs,
    steps,
    days: (scan) => steps(scan, DAY_MS, DAYS_MAX),
    async fieldNames() {
      const names = new Set<string>();
      for (const level of levels) {
        for (const [key] of (await run(`SHOW FIELD KEYS ${table(level)}`))?.values ?? [])
          names.add(level ? String(key).replace(/_[a-z]+$/, '') : String(key));
      }
      return [...names];
    },
    async devicesWith(field, range) {
      const times = range ? ` AND time >= ${range.fromMs}ms AND time < ${range.toMs}ms` : '';
      const devices = new Set<string>();
      for (const level of levels) {
        const last = `SELECT last(${quoteIdentifier(level ? `${field}_last` : field)}) ${table(level)}`;
        for (const { tags, values } of await all(
          `${last} WHERE "site" = ${quoteLiteral(site)}${times} GROUP BY "device"`,
        ))
          if (tags?.['device'] && typeof values[0]?.[1] === 'number') devices.add(tags['device']);
      }
      return [...devices];
    },
    async devices() {
      // Without a time condition, InfluxDB 3 lists only the devices of the last day.
      const where = `WHERE "site" = ${quoteLiteral(site)} AND time > 0`;
      const tags = await run(`SHOW TAG VALUES FROM "${READING}" WITH KEY = "device" ${where}`);
      return (tags?.values ?? []).map(([, name]) => String(name));
    },
    fieldsOfEach,
    fields: async (device, only) => (await fieldsOfEach([device], only)).get(device) ?? new Map(),
    async *rows(scan) {
      const pageRows = Math.ceil(PAGE_VALUES / scan.fields.length);
      // Readings may share a millisecond, so a page starts at the last one's and skips those that it has seen.
      for (let [fromMs, seen] = [scan.fromMs, 0]; ;) {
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
  };
  return readScan ? columnSource(plain, readScan, site) : plain;
}

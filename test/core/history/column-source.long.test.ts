import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { seededRandom } from '../../../core/base/random/index.ts';
import { systemClock as clock } from '../../../core/base/time/index.ts';
import {
  createReader,
  type EngineReader,
  type ReadScan,
  storeTargetSchema,
} from '../../../core/clients/store-client/index.ts';
import { ALL_TIME, exportMeans, influxQlSource, periodsOf, type Source } from '../../../core/history/index.ts';
import { chartMeans } from '../../../dashboards/console/feed/chart-means.ts';
import { startGroup } from '../../store/group/stores.ts';
import { PASSWORD, sendLines, startEmbedded, type TestServer, USERNAME } from '../../store/servers.ts';
import { firstOf } from '../../support/tier.ts';
import { collect } from './collect.ts';

const [MINUTE, HOUR, DAY] = [60_000, 3_600_000, 86_400_000];
/** Five days before a boundary between the store's eras (eight-week periods), so that the history crosses it. */
const START = 4_838_400_000 * 360 - 5 * DAY;
const END = START + 12 * DAY;

/** Four days of a pump's bursts, then hours of even, jittered, slow or no readings. Values are multiples of 0.25, so sums are exact. */
function history(seed: number): string[] {
  const seeded = seededRandom(seed);
  const random = (): number => seeded.next();
  const lines: string[] = [];
  for (let [ms, kind] = [START, 0]; ms < END;) {
    const isBurst = ms < START + 4 * DAY && ms % (5 * MINUTE) < MINUTE;
    const power = (isBurst ? 900 : 200) + Math.floor(80 * random()) / 4;
    const fields = random() < 0.02 ? `power=${power},level=${ms % 7}i,door="open",on=true` : `power=${power}`;
    lines.push(`reading,device=pump,site=home ${fields} ${ms}000000`);
    if (random() < 0.01) lines.push(`reading,device=pump,site=home level=3i ${ms}999999`);
    if (ms > START + 8 * DAY && random() < (kind > 1 ? 0.3 : 0.001)) kind = Math.floor(4 * random());
    ms += isBurst ? 2_000 : [10_000, Math.ceil(9_000 * random()), 7 * MINUTE, HOUR][kind]!;
  }
  return lines;
}

describe.each(firstOf([1, 3]))('reading columns from %i stores', (stores) => {
  let servers: TestServer[];
  let reader: EngineReader;
  let [plain, fast]: Source[] = [];
  const cost = { queries: 0, scans: 0, rowsRead: 0 };
  const readerAt = (url: string, driver = 'embedded') =>
    createReader(storeTargetSchema.parse({ url, driver, username: USERNAME, password: PASSWORD, timeoutMs: 60_000 }), {
      clock,
    });
  const write = async (lines: string[]) =>
    expect((await sendLines(servers[0]!.url, 'lattice', lines.join('\n'))).status).toBe(204);
  const sourceOf = (scan?: ReadScan) =>
    influxQlSource(
      (text) => {
        cost.queries++;
        return reader.query!(text);
      },
      'home',
      true,
      scan,
    );
  /**
   * Asserts that `read` gives the same result from `source` as from `plain`, which uses only InfluxQL. Afterwards, `cost` holds the numbers
   * of queries, scans and rows that `source` needed.
   */
  async function compare<T>(read: (source: Source) => Promise<T>, source = fast!): Promise<T> {
    const expected = await read(plain!);
    Object.assign(cost, { queries: 0, scans: 0, rowsRead: 0 });
    expect(JSON.stringify(await read(source))).toBe(JSON.stringify(expected));
    return expected;
  }
  const rows =
    (fields: string[], device = 'pump') =>
    async (source: Source) =>
      (await collect(source.rows({ device, fields, fromMs: START + 4.5 * DAY, toMs: START + 5.5 * DAY }))).flat();

  beforeAll(async () => {
    servers = stores === 1 ? [await startEmbedded()] : (await startGroup(stores)).servers;
    await write([...history(stores), `reading,device=pump,site=other power=1 ${START + 5 * DAY}000000`]);
    reader = readerAt(servers[0]!.url);
    plain = sourceOf();
    fast = sourceOf(async (request) => {
      const page = await reader.scan!(request);
      cost.scans++;
      cost.rowsRead += page?.rowsRead ?? 0;
      return page;
    });
  });
  afterAll(async () => {
    reader.close();
    await Promise.all(servers.map((server) => server.stop()));
  });

  it.each([['power'], ['level'], ['level', 'absent', 'power']])('has the rows of InfluxQL: %s', async (...fields) => {
    expect(await compare(rows(fields))).not.toEqual([]);
    expect(cost.queries).toBe(0);
  });

  it('reads one row to find the first', async () => {
    await compare((source) => source.firstMs({ device: 'pump', fields: ['power'], ...ALL_TIME, fromMs: START + 1 }));
    expect(cost).toEqual({ queries: 0, scans: 1, rowsRead: 1 });
  });

  it('does not end a page within a millisecond', async () => {
    const startNs = BigInt(START + 5 * DAY) * 1_000_000n;
    await write(
      Array.from(
        { length: 3_000 },
        (_, at) => `reading,device=fast,site=home power=${at} ${startNs + BigInt(at * 1_300)}`,
      ),
    );
    expect(await compare(rows(['power'], 'fast'))).toHaveLength(3_000);
  });

  it('leaves text, booleans and a device with several series to InfluxQL', async () => {
    await write(
      [1, 2].map((at) => `reading,device=two,room=${at},site=home power=${at} ${START + 5 * DAY - at}000000`),
    );
    for (const read of [rows(['door']), rows(['on']), rows(['power'], 'two')])
      expect(await compare(read)).not.toEqual([]);
  });

  it('continues with InfluxQL where the store stops serving columns', async () => {
    await compare(
      rows(['power']),
      sourceOf(async (request) => (cost.scans++ ? undefined : reader.scan!(request))),
    );
    expect(cost.scans).toBe(2);
  });

  it('has the same means, also after a late reading', async () => {
    const series = { device: 'pump', field: 'power', fromMs: START, toMs: END };
    const means = (source: Source) => collect(exportMeans(source, series, periodsOf('1d', 'Asia/Kolkata'), END));
    const readings = (await means(fast!)).reduce((sum, { count }) => sum + count, 0);
    expect(readings).toBeGreaterThan(100_000);
    await write([`reading,device=pump,site=home power=5000 ${START + 6 * DAY + 1}000000`]);
    expect((await compare(means))[6]?.max).toBe(5_000);
    expect(cost.queries).toBe(0);
    expect(cost.scans).toBeLessThan(50);
    // The factor 3 allows three passes over the readings: one to count them, since there are no rollups; one to aggregate them in fixed
    // intervals; and one by the minute for the intervals whose readings are unevenly spaced.
    expect(cost.rowsRead).toBeLessThan(3 * readings);
  });

  it('has the same chart at every store', async () => {
    const range = {
      measurement: 'reading',
      site: 'home',
      device: 'pump',
      metric: 'power',
      fromMs: END - 4 * DAY + 7,
      toMs: END,
    };
    const chart = (one: EngineReader) => chartMeans(one, range, HOUR, END).finally(() => one.close());
    const expected = await chart(readerAt(servers[0]!.url, 'influx'));
    for (const { url } of servers) {
      const one = Object.assign(readerAt(url), { query: () => Promise.reject(new Error('used InfluxQL')) });
      expect(await chart(one)).toEqual(expected);
    }
  });
});

import { afterAll, beforeAll, expect, it } from 'vitest';
import { bucketStart, systemClock as clock } from '../../../core/base/time/index.ts';
import { readBuckets, storeTargetSchema } from '../../../core/clients/store-client/index.ts';
import { InfluxQlReader } from '../../../core/clients/store-client/influxql-reader.ts';
import { ALL_TIME, daysOf, hasExpired, influxQlSource, summariesOf } from '../../../core/history/index.ts';
import { ask, PASSWORD, sendLines, startEmbedded, type TestServer, USERNAME } from '../../store/servers.ts';
import { collect } from './collect.ts';
import { DAY_MS, HOUR_MS, START_MS } from './consumption/site.ts';

const [DAYS, PER_DAY] = [40, 72];
const timeOf = (at: number): number => START_MS + (at * DAY_MS) / PER_DAY;
const ALL = Array.from({ length: DAYS * PER_DAY }, (_, at) => at);
const RANGE = { fromMs: START_MS, toMs: timeOf(ALL.length) };
const [MINUTES_FROM, RAW_FROM] = [10 * PER_DAY + 1, 35 * PER_DAY + 1];

let server: TestServer;
let reader: InfluxQlReader;
beforeAll(async () => {
  server = await startEmbedded();
  const target = storeTargetSchema.parse({ url: server.url, username: USERNAME, password: PASSWORD });
  reader = new InfluxQlReader(target, { clock });
  await ask(server.url, { q: 'CREATE DATABASE lattice' });
  for (const level of ['1m', '1h'])
    await ask(server.url, { q: `CREATE RETENTION POLICY "${level}" ON lattice DURATION INF REPLICATION 1` });
});
afterAll(async () => {
  reader.close();
  await server.stop();
});

/** Writes the readings numbered in `raw`, minute rollups of those in `minutes`, and hour rollups of all. Reading n has the value n. */
async function write(device: string, raw: number[], minutes: number[]): Promise<void> {
  const send = async (lines: string[], rp?: string) => {
    const body = lines.map((line) => `reading,site=home,device=${device} ${line}`).join('\n');
    expect((await sendLines(server.url, 'lattice', body, {}, { precision: 'ms', ...(rp && { rp }) })).status).toBe(204);
  };
  const rollups = (values: number[], widthMs: number) =>
    [...Map.groupBy(values, (at) => bucketStart(timeOf(at), widthMs))].map(
      ([ms, some]) =>
        `e_min=${some[0]},e_max=${some.at(-1)},e_last=${some.at(-1)},e_sum=${some.reduce((a, b) => a + b)},e_count=${some.length}i ${ms}`,
    );
  await send(raw.map((at) => `e=${at} ${timeOf(at)}`));
  await send(rollups(minutes, 60_000), '1m');
  await send(rollups(ALL, HOUR_MS), '1h');
}

const sources = () =>
  [undefined, reader.scan.bind(reader)].map((scan) => influxQlSource((q) => reader.query(q), 'home', true, scan));

/**
 * Asserts that `daysOf`, `summariesOf` and `readBuckets` all count the `expected` number of readings on each day. Each of them has to
 * choose between raw readings and rollups.
 */
async function expectDaily(device: string, expected: number[]): Promise<void> {
  const check = (parts: { timeMs: number; count: number }[], name: string): void => {
    const counts = expected.map(() => 0);
    for (const { timeMs, count } of parts) counts[Math.floor((timeMs - START_MS) / DAY_MS)]! += count;
    expect.soft(counts, name).toEqual(expected);
    expect(parts).toEqual(parts.toSorted((a, b) => a.timeMs - b.timeMs));
  };
  for (const source of sources()) {
    check(await daysOf(source, device, 'e'), 'days');
    check((await collect(summariesOf(source, { device, field: 'e', ...ALL_TIME }))).flat(), 'readings');
    check((await collect(summariesOf(source, { device, field: 'e', ...RANGE }, HOUR_MS))).flat(), 'steps');
  }
  for (const bucketMs of [HOUR_MS / 4, DAY_MS]) {
    const range = { measurement: 'reading', site: 'home', device, metric: 'e', ...RANGE };
    const buckets = await readBuckets(reader, range, bucketMs);
    check(
      buckets.map(({ startMs, count }) => ({ timeMs: startMs, count })),
      `chart by ${bucketMs}`,
    );
  }
}

it.each<[string, (at: number) => boolean]>([
  ['one reading', (at) => at === 20 * PER_DAY + 1],
  ['the first reading', (at) => at === 0],
  ['the first day', (at) => at < PER_DAY],
  ['a day that cuts two hours', (at) => at > 3 * PER_DAY && at <= 4 * PER_DAY],
  ['a reading of each day', (at) => at % PER_DAY === 0],
  ['a reading that has just expired', (at) => at === RAW_FROM - 12],
])('reads the rollups after an import of %s', async (name, isImported) => {
  const device = name.replaceAll(' ', '-');
  const keptFrom = (first: number) => ALL.filter((at) => at >= first || isImported(at));
  await write(device, keptFrom(RAW_FROM), keptFrom(MINUTES_FROM));
  await expectDaily(device, Array(DAYS).fill(PER_DAY));
  for (const source of sources()) {
    const isExpiredFrom = (fromMs: number) => hasExpired(source, { device, fields: ['e'], ...RANGE, fromMs });
    expect([await isExpiredFrom(START_MS), await isExpiredFrom(timeOf(RAW_FROM))]).toEqual([true, false]);
  }
});

it('does not restore a deleted reading from a rollup that still counts it', async () => {
  await write('deleted', ALL.toSpliced(5 * PER_DAY + 1, 1), ALL);
  await expectDaily(
    'deleted',
    Array(DAYS)
      .fill(PER_DAY)
      .with(5, PER_DAY - 1),
  );
});

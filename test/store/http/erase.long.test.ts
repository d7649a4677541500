import { pino } from 'pino';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { systemClock as clock } from '../../../core/base/time/index.ts';
import { createReader, storeTargetSchema } from '../../../core/clients/store-client/index.ts';
import type { Erasure } from '../../../core/history/index.ts';
import type { Point } from '../../../core/protocol/index.ts';
import { EmbeddedStoreClient } from '../../../gateway/outputs/index.ts';
import { startStore } from '../../../store/index.ts';
import { PASSWORD, storeConfig, tempFolder, USERNAME } from '../servers.ts';

const HOUR_MS = 3_600_000;
const START_MS = Date.UTC(2026, 0, 5);

let folder: ReturnType<typeof tempFolder>;
let service: Awaited<ReturnType<typeof startStore>>;
let store: EmbeddedStoreClient;
const target = () => storeTargetSchema.parse({ url: service.detail.url, username: USERNAME, password: PASSWORD });

async function start(): Promise<void> {
  service = await startStore(await storeConfig(folder.path), { clock, log: pino({ level: 'silent' }) });
  store = new EmbeddedStoreClient(target(), { clock });
}

async function stop(): Promise<void> {
  await store.close();
  await service.stop();
}

const point = (afterMs: number, fields: Point['fields'], device = 'a'): Point => ({
  measurement: 'reading',
  tags: { device, site: 'test' },
  fields,
  timeNs: BigInt(START_MS + afterMs) * 1_000_000n,
});
const rows = async (statement: string) => (await store.query(statement))[0]?.values.map((row) => row.slice(1)) ?? [];
const rollUp = () =>
  store.rollUp(() => ({ database: 'lattice', nowMs: Date.now(), isTimeDoubtful: false, isExpiringOnly: false }));
const summary = (level: string) => rows(`SELECT t_sum, t_count, t_min, t_max, t_last, h_count FROM "${level}".reading`);

async function erase(erasure: Partial<Erasure>): Promise<number> {
  const request = { site: 'test', device: 'a', fromMs: -9e12, toMs: 9e12, atMs: START_MS, ...erasure };
  for (let steps = 1, startMs: number | undefined; ; steps++) {
    startMs = (await store.erase({ ...request, startMs })).nextMs;
    if (startMs === undefined) return steps;
  }
}

function counts() {
  const reader = createReader(target(), { clock });
  return reader.countReadings().finally(() => reader.close());
}

beforeEach(async () => {
  folder = tempFolder();
  await start();
  await store.ensureDatabase();
  for (const level of ['1m', '1h'])
    await store.query(`CREATE RETENTION POLICY "${level}" ON lattice DURATION INF REPLICATION 1`);
});

afterEach(async () => {
  await stop();
  folder.remove();
});

describe('POST /store/erase', () => {
  it('deletes one value with its companions, corrects the rollups, and survives a restart', async () => {
    await store.write([
      point(0, { t: 20, h: 50, tq: 'sync', seq: 1n }),
      point(10_000, { t: -127, 't~raw': -126, t_text: '-127', h: 51, tq: 'sync', seq: 2n }),
      point(60_000, { t: 22, tq: 'sync', seq: 3n }),
      point(120_000, { t: -127, tq: 'sync', seq: 4n }),
    ]);
    await rollUp();
    await store.write([point(0, { t: -127, tq: 'sync' }, 'a2')]);
    await erase({ metrics: ['t'], value: -127 });
    await erase({ metrics: ['t'], value: -127 });
    await stop();
    await start();
    expect(await rows(`SELECT t, "t~raw", t_text, h, seq FROM reading WHERE device = 'a'`)).toEqual([
      [20, null, null, 50, 1],
      [null, null, null, 51, 2],
      [22, null, null, null, 3],
    ]);
    expect(await summary('1m')).toEqual([
      [20, 1, 20, 20, 20, 2],
      [22, 1, 22, 22, 22, null],
    ]);
    expect(await summary('1h')).toEqual([[42, 2, 20, 22, 22, 2]]);
    expect(await counts()).toEqual({ points: 4, numbered: 3, deleted: { points: 1, numbered: 1 } });
  });

  it('deletes the summaries that hold a selected value where the readings have expired', async () => {
    const of = (sum: number, count: bigint, min: number, max: number) => ({
      t_sum: sum,
      t_count: count,
      t_min: min,
      t_max: max,
      t_last: max,
      h_count: count,
    });
    await store.writeTo([point(0, of(-107, 2n, -127, 20)), point(60_000, of(43, 2n, 21, 22))], { policy: '1m' });
    const hours = [point(0, of(-64, 4n, -127, 22)), point(-HOUR_MS, of(-100, 2n, -127, 27))];
    await store.writeTo([...hours, point(-2 * HOUR_MS, of(40, 2n, 19, 21))], { policy: '1h' });
    await erase({ metrics: ['t'], below: -100 });
    const left = [
      [40, 2, 19, 21, 21, 2],
      [null, null, null, null, null, 2],
      [43, 2, 21, 22, 22, 4],
    ];
    expect(await summary('1h')).toEqual(left);
    // A range that only cuts such a summary leaves it.
    await erase({ metrics: ['t'], fromMs: START_MS - 1.5 * HOUR_MS, toMs: START_MS });
    expect(await summary('1h')).toEqual(left);
  });

  it('deletes a range of whole readings in several steps, and counts each once', async () => {
    await store.write(Array.from({ length: 9_000 }, (_, at) => point(at * 10_000, { t: at, tq: 'none' })));
    await rollUp();
    expect(await erase({ fromMs: START_MS + 10_000, toMs: START_MS + 89_990_000 })).toBe(3);
    expect(await rows('SELECT t FROM reading')).toEqual([[0], [8_999]]);
    expect((await summary('1h')).map(([sum]) => sum)).toEqual([0, 8_999]);
    expect(await counts()).toEqual({ points: 2, numbered: 0, deleted: { points: 8_998, numbered: 0 } });
  });
});

it('counts the readings that InfluxQL deletes', async () => {
  await store.write(['a', 'b', 'c'].flatMap((name) => [0, 1].map((at) => point(at, { tq: 'sync', seq: 1n }, name))));
  await store.query(`DELETE FROM reading WHERE device = 'a' AND time > ${START_MS}ms; DROP SERIES WHERE device = 'b'`);
  expect(await counts()).toEqual({ points: 3, numbered: 3, deleted: { points: 3, numbered: 3 } });
  await store.query('DROP MEASUREMENT reading; DELETE WHERE time > 0');
  expect(await counts()).toEqual({ points: 0, numbered: 0, deleted: { points: 6, numbered: 6 } });
});

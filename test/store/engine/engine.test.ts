import { afterEach, beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import { codeOf } from '../../../core/base/errors/index.ts';
import { VirtualClock } from '../../../core/base/time/index.ts';
import { type Engine, openEngine } from '../../../store/engine/index.ts';
import { crashCopy } from '../../support/crash-copy.ts';
import { tempFolder } from '../servers.ts';

const LIMITS = {
  seriesMax: 100,
  newSeriesPerHourMax: 1_000,
  fieldsPerMeasurementMax: 5,
  malformedReportedMax: 3,
  writeQueueBytesMax: 10_000,
  bodyBytesMax: 100_000,
  headBytesMax: 1_000_000,
  cacheBytesMax: 1_000_000,
};
const HOUR_MS = 3_600_000;
const NS_PER_HOUR = 3_600_000_000_000n;

let folder: ReturnType<typeof tempFolder>;
let clock: VirtualClock;
let engine: Engine;

const open = (): Promise<Engine> => openEngine({ dataDir: folder.path, clock, limits: LIMITS });

beforeEach(async () => {
  folder = tempFolder();
  clock = new VirtualClock();
  engine = await open();
  await engine.createDatabase('db');
});
afterEach(async () => {
  await engine.close();
  folder.remove();
});

const write = (lines: string, policy?: string) =>
  engine.write({ database: 'db', policy, body: Buffer.from(lines), stampUnitNs: 1_000_000n });

function rows(measurement: string, policy = 'autogen'): unknown[][] {
  const found = engine.database('db')?.policy(policy)?.measurement(measurement);
  if (found === undefined) return [];
  const fields = [...found.fields.values()];
  const range = { fromNs: -(2n ** 62n), toNs: 2n ** 62n, descending: false, rowsMax: 1_000 };
  return found.series().flatMap((series) => found.page(series, fields, range).map((row) => [series.key, ...row]));
}

describe('the columnar engine', () => {
  test('finds everything again after it was closed', async () => {
    await write('m,b=2,a=1 f=1.5,i=9007199254740993i,s="x",yes=t 1\nm,a=1,b=2 f=2 2');
    await engine.createPolicy('db', 'week', { durationNs: 168n * NS_PER_HOUR });
    const before = rows('m');
    expect(before).toEqual([
      ['m,a=1,b=2', 1_000_000n, 1.5, 9_007_199_254_740_993n, 'x', true],
      ['m,a=1,b=2', 2_000_000n, 2, null, null, null],
    ]);
    await engine.close();
    engine = await open();
    expect(rows('m')).toEqual(before);
    expect(engine.database('db')?.policy('week')?.durationNs).toBe(168n * NS_PER_HOUR);
    expect((await write('m,a=1,b=2 f="text" 3')).dropReason).toContain('field type conflict');
    expect(engine.stats()).toMatchObject({ databases: 1, measurements: 1, series: 1 });
  });

  test("turns a reading's booleans into floats once the field gets a float, for good", async () => {
    const reopen = async (): Promise<void> => {
      await engine.close();
      engine = await open();
    };
    const values = () => rows('reading').map((row) => row[2]);
    await write('reading,device=a door=true 1\nreading,device=a door=f 2\nm door=t 1');
    await reopen();
    expect(values()).toEqual([true, false]);
    const lines = ['door=t 3', 'door=0.5 4', 'door=1 5', 'door=false 6'].map((rest) => `reading,device=a ${rest}`);
    expect(await write(lines.join('\n'))).toMatchObject({ stored: 4, dropped: 0 });
    expect(values()).toEqual([1, 0, 1, 0.5, 1, 0]);
    await reopen();
    expect(values()).toEqual([1, 0, 1, 0.5, 1, 0]);
    expect(await write('m door=1 2\nreading,device=a door="open" 7')).toMatchObject({ stored: 0, dropped: 2 });
  });

  // biome-ignore format: one case per line
  test.each<[history: string, live: string, fields: object]>([
    ['v=5i', 'v=1.5', { v: [5, 1.5, 5, 1.5] }],
    ['v="full"', 'v=1.5', { v: [1.5, 1.5], v_text: ['full', 'full'] }],
    ['v="full"', 'v_text="low",v=1.5', { v: [1.5, 1.5], v_2_text: ['full'], v_text: ['low', 'full', 'low'] }],
    ['boot=3i,seq=0.5', 'boot="b",seq=7i', { boot: ['b', 'b'], boot_value: [3], seq: [7, 7], seq_value: [0.5] }],
  ])('keeps the history %s, and accepts the reading %s', async (history, live, expected) => {
    const stored = () => {
      const names = [...engine.database('db')!.defaultPolicy!.measurement('reading')!.fields.keys()];
      const columns = names.map((name, at) => [name, rows('reading').flatMap((row) => row[at + 2] ?? [])]);
      return Object.fromEntries(columns.filter(([name]) => name !== 'tq'));
    };
    await write(`reading,device=a ${history} 1`);
    await engine.close();
    engine = await open();
    const reading = `${live},tq="sync"`;
    await write([history, reading, history, reading].map((fields, at) => `reading,device=a ${fields} ${at + 1}`).join('\n'));
    expect(stored()).toEqual(expected);
    const crashed = tempFolder();
    onTestFinished(() => crashed.remove());
    crashCopy(folder.path, crashed.path);
    await engine.close();
    engine = await openEngine({ dataDir: crashed.path, clock, limits: LIMITS });
    expect(stored()).toEqual(expected);
    await engine.close();
    engine = await open();
    expect(stored()).toEqual(expected);
    expect(await write(`m ${history} 1\nm ${live} 2`)).toMatchObject({ stored: 1, dropped: 1 });
  });

  test.each([
    ['reading,device=a v="full" 1', 'reading,device=b v=0 2'],
    ['reading,device=a boot=3i 1', 'reading,device=b boot="x" 2'],
    ['reading,host=a v=1i 1', 'reading,host=a v=1.5 2'],
    ['reading,device=a v=1,v_text="a" 1', 'reading,device=a v="b",v_text="c" 2'],
  ])("after %s, rejects another writer's %s", async (history, stray) => {
    expect(await write(`${history}\n${stray}`)).toMatchObject({ stored: 1, dropped: 1 });
  });

  test('a line without a timestamp gets the wall time', async () => {
    await write('m v=1');
    expect(rows('m')).toEqual([['m', BigInt(clock.wallMs()) * 1_000_000n, 1]]);
  });

  test('hides points past their retention, removes them later, and refuses them on write', async () => {
    await engine.createPolicy('db', 'day', { durationNs: 24n * NS_PER_HOUR });
    const startMs = clock.wallMs();
    await write(`m v=1 ${startMs}\nm v=2 ${startMs + HOUR_MS}`, 'day');
    await write(`m v=3 ${startMs}`);
    clock.advance(24.5 * HOUR_MS);
    expect(rows('m', 'day').map((row) => row[2])).toEqual([2]);
    expect(rows('m')).toHaveLength(1);
    await engine.check();
    expect(await engine.expire()).toBe(0);
    clock.advance(HOUR_MS);
    expect(await engine.expire()).toBe(1);
    expect(rows('m', 'day')).toEqual([]);
    expect(await write(`m v=4 ${startMs}`, 'day')).toMatchObject({
      stored: 0,
      dropped: 1,
      dropReason: 'points beyond retention policy',
    });
  });

  test('does not expire everything when its clock jumps years ahead', async () => {
    await engine.createPolicy('db', 'day', { durationNs: 24n * NS_PER_HOUR });
    const startMs = clock.wallMs();
    await write(`m v=1 ${startMs}`, 'day');
    await engine.check();
    await engine.close();
    clock.setWallMs(startMs + 10 * 365 * 24 * HOUR_MS);
    const aheadMs: number[] = [];
    engine = await openEngine({ dataDir: folder.path, clock, limits: LIMITS, onClockAhead: (ms) => aheadMs.push(ms) });
    expect(await engine.expire()).toBe(0);
    expect(await write(`m v=2 ${startMs + 1}`, 'day')).toMatchObject({ stored: 1, dropped: 0 });
    expect(aheadMs).toEqual([10 * 365 * 24 * HOUR_MS]);
    await engine.close();
    engine = await open();
    expect(rows('m', 'day').map((row) => row[2])).toEqual([1, 2]);
    clock.advance(HOUR_MS);
    expect(rows('m', 'day')).toEqual([]);
  });

  test('concurrent writes share a transaction', async () => {
    const before = engine.stats().commits;
    const outcomes = await Promise.all(Array.from({ length: 10 }, (_, n) => write(`m v=${n} ${n}`)));
    expect(outcomes.map((outcome) => outcome.stored)).toEqual(Array(10).fill(1));
    expect(engine.stats().commits - before).toBe(1);
  });

  test('refuses writes that overflow its queue, and accepts them later', async () => {
    const big = `m s="${'x'.repeat(6_000)}" 1`;
    const [first, second] = await Promise.allSettled([write(big), write(big)]);
    expect(first.status).toBe('fulfilled');
    expect(second.status === 'rejected' && codeOf(second.reason)).toBe('STORE_BUSY');
    expect((await write(big)).stored).toBe(1);
  });

  test('fields and series are limited, and known ones are still accepted', async () => {
    await write('m a=1,b=1,c=1,d=1,e=1 1');
    expect(await write('m f=1 2\nm a=2 2')).toMatchObject({ stored: 1, dropped: 1 });
    const many = Array.from({ length: 150 }, (_, n) => `n,s=${n} v=1 1`).join('\n');
    expect(await write(many)).toMatchObject({ stored: 99, dropped: 51 });
    expect(await write('n,s=5 v=2 2')).toMatchObject({ stored: 1, dropped: 0 });
  });

  test('reports only some bad lines, and stores the good ones', async () => {
    const outcome = await write(`${'bad\n'.repeat(10)}m v=1 1`);
    expect(outcome.stored).toBe(1);
    expect(outcome.malformed).toEqual(Array(3).fill("unable to parse 'bad': missing fields"));
  });

  test('accepts nothing after close', async () => {
    await engine.close();
    expect(codeOf(await write('m v=1').catch((error) => error))).toBe('LOG_CLOSED');
    engine = await open();
    await engine.close();
    engine = await open();
  });
});

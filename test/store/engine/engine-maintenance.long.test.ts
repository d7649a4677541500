import { existsSync, mkdirSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { codeOf, LatticeError } from '../../../core/base/errors/index.ts';
import { VirtualClock } from '../../../core/base/time/index.ts';
import { HeadTable } from '../../../store/engine/head/index.ts';
import type { Engine, Field, Measurement, Series } from '../../../store/engine/index.ts';
import { perform } from '../../../store/engine/maintenance/index.ts';
import { StoreState } from '../../../store/engine/state.ts';
import { endOf } from '../../../store/influxql/select/index.ts';
import { tempFolder } from '../servers.ts';
import { contentsOf, LIMITS, openHere } from './engine-support.ts';

const DAY_MS = 86_400_000;
const NS_PER_DAY = 86_400_000_000_000n;

let folder: ReturnType<typeof tempFolder>;
let clock: VirtualClock;
let engine: Engine;

beforeEach(async () => {
  folder = tempFolder();
  clock = new VirtualClock();
  engine = await openHere(join(folder.path, 'data'), { clock });
  await engine.createDatabase('db');
});
afterEach(async () => {
  await engine.close();
  folder.remove();
});

const write = (lines: string) => engine.write({ database: 'db', body: Buffer.from(lines), stampUnitNs: 1_000_000n });

const pointsIn = (): number => [...contentsOf(engine).values()].reduce((sum, points) => sum + points.size, 0);

test('acknowledged points are recovered despite lowered limits, and refused ones are not', async () => {
  const many = Array.from({ length: 50 }, (_, n) => `m,s=${n} a=1,b=${n} ${n}`).join('\n');
  const tooManyFields = `m,s=0 ${Array.from({ length: 11 }, (_, n) => `f${n}=1`)} 1`;
  await write(`${tooManyFields}\n${many}\nbroken\nm,s=0 a="text" 2`);
  const before = contentsOf(engine);
  expect(before.size).toBe(50);
  await engine.close();
  const limits = { ...LIMITS, seriesMax: 10, newSeriesPerHourMax: 10, fieldsPerMeasurementMax: 1 };
  engine = await openHere(join(folder.path, 'data'), { clock, limits });
  expect(contentsOf(engine)).toEqual(before);
  expect((await write('m,s=new a=1 1')).dropReason).toContain('max-series-per-database');
});

test('repeated slow-path lines do not fill the key index', () => {
  const state = new StoreState(LIMITS);
  state.change({ type: 'createDatabase', name: 'db' });
  const withoutStamps = Buffer.from('m,s=1 a=1\nm,s=2 a=1\n'.repeat(50));
  state.write({ database: 'db', body: withoutStamps, stampUnitNs: 1n }, 0, () => 0n);
  expect(state.catalogue.databases.get('db')?.policies.get('autogen')?.keys.owners).toHaveLength(2);
});

test('a long body does not block others until it is fully read', async () => {
  const order: string[] = [];
  // These numbers need the general parser, which is the only path that yields to other requests.
  const lines = Array.from({ length: 24_000 }, (_, n) => `m,s=${n % 7} a=${n}e-300 ${n}`);
  const long = write(`${lines.join('\n')}\nbroken\nm a="text" 1`).then((outcome) => {
    order.push('long');
    return outcome;
  });
  await new Promise((resolve) => setImmediate(resolve));
  await write('n a=1 1').then(() => order.push('short'));
  expect(await long).toMatchObject({ stored: 24_000, malformed: [expect.stringContaining('broken')], dropped: 1 });
  expect(order).toEqual(['short', 'long']);
  const before = contentsOf(engine);
  expect(pointsIn()).toBe(24_001);
  await engine.close();
  engine = await openHere(join(folder.path, 'data'), { clock });
  expect(contentsOf(engine)).toEqual(before);
});

test('the index of keys is cleared once for all series that are dropped', async () => {
  await write(Array.from({ length: 500 }, (_, n) => `m,s=${n} a=1 1`).join('\n'));
  const cleared = vi.spyOn(Uint32Array.prototype, 'fill');
  try {
    await engine.dropSeries('db', 'm', engine.database('db')?.defaultPolicy?.measurement('m')?.series() ?? []);
    expect(cleared.mock.calls.length).toBeLessThan(5);
  } finally {
    cleared.mockRestore();
  }
  await write('m,s=7 a=2 1');
  expect([...contentsOf(engine)]).toEqual([['m,s=7', new Map([[1_000_000n, { a: 2 }]])]]);
});

test('points that are small in memory and long in the log are flushed before the log is full', async () => {
  await engine.close();
  engine = await openHere(join(folder.path, 'long'), { clock, logBytesMax: 4_000_000 });
  await engine.createDatabase('db');
  const text = 'x'.repeat(100_000);
  for (let n = 1; n <= 100; n++) await write(`m a="${text}" ${n}`);
  expect(pointsIn()).toBe(100);
});

test('deleting points does not read them', async () => {
  const lines = Array.from({ length: 3 }, (_, n) => `m,s=${n} a=1 1\nm,s=${n} a=2 5`);
  await write(lines.join('\n'));
  await engine.check();
  const series = engine.database('db')?.defaultPolicy?.measurement('m')?.series() ?? [];
  await engine.deleteRange('db', 'm', series.slice(0, 1), 1_000_000n, 5_000_000n);
  expect(engine.stats().cacheBytes).toBe(0);
  expect(pointsIn()).toBe(4);
  await engine.deleteRange('db', 'm', series.slice(1), 1_000_001n, 5_000_000n);
  expect(pointsIn()).toBe(2);
});

test.each(['dropMeasurement', 'dropSeries', 'deleteRange'] as const)(
  '%s gives the room on the disk back',
  async (removal) => {
    await write(Array.from({ length: 30_000 }, (_, n) => `m,s=1 a=${(n * 7_919) % 30_011} ${n + 1}`).join('\n'));
    await write('m,s=2 a=1 1\nn a=1 1');
    await engine.compact();
    const { chunkBytes } = engine.stats();
    const series = engine.database('db')?.defaultPolicy?.measurement('m')?.series().slice(0, 1) ?? [];
    if (removal === 'dropMeasurement') await engine.dropMeasurement('db', 'm');
    else if (removal === 'dropSeries') await engine.dropSeries('db', 'm', series);
    else await engine.deleteRange('db', 'm', series, 0n, 2n ** 62n);
    const left = contentsOf(engine);
    expect(await engine.expire()).toBeGreaterThanOrEqual(30_000);
    expect(engine.stats().chunkBytes).toBeLessThan(chunkBytes / 10);
    expect(contentsOf(engine)).toEqual(left);
    expect(await engine.expire()).toBe(0);
  },
);

test('series are removed with their last point, and make room for others', async () => {
  await engine.close();
  const options = { clock, limits: { ...LIMITS, seriesMax: 5 } };
  engine = await openHere(join(folder.path, 'data'), options);
  await engine.createPolicy('db', '1h', {});
  await engine.alterPolicy('db', 'autogen', { durationNs: NS_PER_DAY });
  const keys = () => [...contentsOf(engine).keys()];
  await write(
    `m,s=1 a=1 ${clock.wallMs()}\nm,s=2 a=1 ${clock.wallMs()}\nm,s=3 a=1 ${clock.wallMs()}\nn a=1 ${clock.wallMs()}`,
  );
  await engine.write({ database: 'db', policy: '1h', body: Buffer.from('m,s=2 a=1 1'), stampUnitNs: 1n });
  await engine.check();
  clock.advance(0.75 * DAY_MS);
  // All series share one chunk, with the surviving series between the expiring ones.
  await write(`m,s=2 a=2 ${clock.wallMs()}`);
  await engine.check();
  await engine.expire();
  expect(keys()).toEqual(['m,s=1', 'm,s=2', 'm,s=3', 'n']);
  clock.advance(0.75 * DAY_MS);
  expect((await write(`m,s=4 a=1 ${clock.wallMs()}`)).dropped).toBe(1);
  await engine.expire();
  expect(keys()).toEqual(['m,s=2']);
  expect(engine.stats().series).toBe(2);
  // A recreated measurement may have fields of other types.
  const more = `m,s=3 a=3 ${clock.wallMs()}\nm,s=4 a=4 ${clock.wallMs()}\nn a="text" ${clock.wallMs()}`;
  expect((await write(more)).stored).toBe(3);
  await engine.expire();
  const left = contentsOf(engine);
  expect([...left.keys()]).toEqual(['m,s=2', 'm,s=3', 'm,s=4', 'n']);
  for (const isSealed of [false, true]) {
    if (isSealed) await engine.check();
    await engine.close();
    engine = await openHere(join(folder.path, 'data'), options);
    await engine.expire();
    expect(contentsOf(engine)).toEqual(left);
    expect(engine.stats().series).toBe(5);
  }
});

test('deleted points stay deleted when other files are merged', async () => {
  // The large file expires much sooner than the small ones that follow, so it is not merged with them.
  await engine.alterPolicy('db', 'autogen', { durationNs: 40n * NS_PER_DAY });
  const nowMs = clock.wallMs();
  const lines = Array.from({ length: 2_000 }, (_, n) => `m a=${n} ${nowMs - n * 1_000_000}`);
  await write(lines.join('\n'));
  const series = engine.database('db')?.defaultPolicy?.measurement('m')?.series() ?? [];
  await engine.deleteRange('db', 'm', series, 0n, BigInt(nowMs - 1_000_000_000) * 1_000_000n);
  expect(pointsIn()).toBe(1_000);
  clock.advance(11 * DAY_MS);
  for (let more = 1; more <= 7; more++) {
    await engine.check();
    await write(`m a=1 ${clock.wallMs() + more}`);
    expect(pointsIn()).toBe(1_000 + more);
  }
});

test('a device whose clock is years ahead blocks neither expiry nor compaction', async () => {
  await engine.alterPolicy('db', 'autogen', { durationNs: NS_PER_DAY });
  const nowMs = clock.wallMs();
  for (let part = 0; part < 5; part++) {
    const lines = Array.from({ length: 10_000 }, (_, n) => `m,s=${n % 2} a=${n} ${nowMs - part * 10_000 - n}`);
    await write(`${lines.join('\n')}\nm,s=ahead a=${part} ${nowMs + 10_000 * DAY_MS + part}`);
    await engine.check();
  }
  await engine.check();
  // One file for this month, and one for the five points whose timestamps are years ahead.
  expect((await engine.compact()).files).toBe(2);
  clock.advance(1.5 * DAY_MS);
  expect(pointsIn()).toBe(5);
  expect(await engine.expire()).toBeGreaterThan(30_000);
  expect(pointsIn()).toBe(5);
  expect(await engine.expire()).toBe(0);
});

test('a device whose clock is days behind does not block compaction', async () => {
  await engine.alterPolicy('db', 'autogen', { durationNs: 4n * NS_PER_DAY });
  for (let part = 0; part < 8; part++) {
    const nowMs = clock.wallMs();
    await write(`m,s=right a=${part} ${nowMs}\nm,s=behind a=${part} ${nowMs - 2 * DAY_MS}`);
    await engine.check();
    clock.advance(60_000);
  }
  expect((await engine.compact()).files).toBe(1);
  expect(pointsIn()).toBe(16);
});

test('a failed flush leaves no files behind, since it is retried repeatedly', async () => {
  const chunks = join(folder.path, 'chunks');
  mkdirSync(chunks);
  const table = new HeadTable(0, 1, { bytes: 0 });
  table.column(0, 'float').set(table.append(0, 1), 5);
  const measurements = [{ id: 1, fields: 1, deletions: [], tables: [table] }];
  const file = { id: 7, policy: 1, generation: 1, oldest: undefined, measurements };
  const places = { catalogue: join(folder.path, 'missing/catalogue.db'), chunks };
  await expect(perform({ type: 'seal', places, files: [file], changes: [['dropFile', 1]] })).rejects.toThrow();
  expect(readdirSync(chunks)).toEqual([]);
});

test('a store opens and answers while its disk is full, however much is unflushed', async () => {
  await engine.close();
  const full = () => Promise.reject(new LatticeError('DISK_FULL', 'No space is left.'));
  const options = {
    clock,
    limits: { ...LIMITS, headBytesMax: 100_000 },
    helper: () => ({ run: full, close: async () => {}, abandon: async () => {} }),
  };
  engine = await openHere(join(folder.path, 'data'), options);
  let written = 0;
  const refusal = await (async () => {
    for (; ; written++) await write(`m${written} a=1 1`);
  })().catch(codeOf);
  expect(refusal).toBe('DISK_FULL');
  await engine.close();
  engine = await openHere(join(folder.path, 'data'), options);
  expect(pointsIn()).toBe(written);
});

test('a backup gets its name only once it is complete', async () => {
  await write('m a=1 1');
  const target = join(folder.path, 'backup');
  // Left over from a killed backup.
  mkdirSync(`${target}.unfinished/chunks`, { recursive: true });
  await engine.backup(target);
  expect(existsSync(`${target}.unfinished`)).toBe(false);
  const copy = await openHere(target);
  expect(contentsOf(copy)).toEqual(contentsOf(engine));
  await copy.close();
  expect(codeOf(await engine.backup(target).catch((error) => error))).toBe('CONFIG_INVALID');
});

test('the search for the last value of a never-sent field stays within the queried range', async () => {
  const nowMs = clock.wallMs();
  const old = Array.from({ length: 1_000 }, (_, n) => `m,s=1 a=${n} ${nowMs - DAY_MS - n}`);
  await write(old.join('\n'));
  await engine.check();
  await write(`m,s=2 b=1 ${nowMs}`);
  const measurement = engine.database('db')?.defaultPolicy?.measurement('m') as Measurement;
  const range = { fromNs: BigInt(nowMs - 60_000) * 1_000_000n, toNs: BigInt(nowMs) * 1_000_000n };
  const lastOf = (key: string) =>
    endOf(measurement, measurement.find(key) as Series, measurement.fields.get('b') as Field, range, true)?.value;
  expect(lastOf('m,s=1')).toBeUndefined();
  expect(engine.stats().cacheBytes).toBe(0);
  expect(lastOf('m,s=2')).toBe(1);
});

test('the newest value matches the points, however they change after it was queried', async () => {
  const newest = (name = 'a'): unknown => {
    const measurement = engine.database('db')?.defaultPolicy?.measurement('m');
    const [series] = measurement?.series() ?? [];
    const field = measurement?.fields.get(name);
    const found = series && field && measurement?.newest?.(series, field, 0n);
    return found && [Number(found.timeNs / 1_000_000n), found.value];
  };
  const nowMs = clock.wallMs();
  await write(`m a=1 ${nowMs - 2}\nm a=2,b="x" ${nowMs}`);
  expect([newest(), newest('b')]).toEqual([
    [nowMs, 2],
    [nowMs, 'x'],
  ]);
  await write(`m a=3 ${nowMs}\nm b="old" ${nowMs - 5}`);
  expect([newest(), newest('b')]).toEqual([
    [nowMs, 3],
    [nowMs, 'x'],
  ]);
  await engine.compact();
  const series = engine.database('db')?.defaultPolicy?.measurement('m')?.series() ?? [];
  await engine.deleteRange('db', 'm', series, BigInt(nowMs) * 1_000_000n, 2n ** 62n);
  expect([newest(), newest('b')]).toEqual([
    [nowMs - 2, 1],
    [nowMs - 5, 'old'],
  ]);
  await engine.alterPolicy('db', 'autogen', { durationNs: NS_PER_DAY });
  clock.advance(DAY_MS);
  expect(newest()).toBeUndefined();
});

test('deletion marks have their own series limit, so they cannot lock out a new device', () => {
  const state = new StoreState({ ...LIMITS, seriesMax: 2 });
  state.change({ type: 'createDatabase', name: 'db' });
  const dropped = (key: string): number => {
    const body = Buffer.from([1, 2, 3].map((n) => `${key}=${n} a=1 1`).join('\n'));
    return state.write({ database: 'db', body, stampUnitNs: 1n }, 0, () => 0n).outcome.dropped;
  };
  expect([dropped('deletion,edit'), dropped('reading,device')]).toEqual([1, 1]);
});

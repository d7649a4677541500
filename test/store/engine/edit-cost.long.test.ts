import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { ALL_TIME, type Erasure } from '../../../core/history/index.ts';
import { ChunkCache } from '../../../store/engine/chunks/index.ts';
import { HeadTable } from '../../../store/engine/head/index.ts';
import { type JobRunner, perform } from '../../../store/engine/maintenance/index.ts';
import { crashCopy } from '../../support/crash-copy.ts';
import { tempFolder } from '../servers.ts';
import { contentsOf, LIMITS, openHere } from './engine-support.ts';

const DAY = 1_440;
const RANGE = { database: 'db', site: 's', ...ALL_TIME };
const keyOf = (device: string): string => `reading,device=${device},site=s`;
const limits = { ...LIMITS, cacheBytesMax: 0, bodyBytesMax: 2e7, writeQueueBytesMax: 2e7 };

async function setUp() {
  const root = tempFolder();
  const dataDir = join(root.path, 'store');
  const hooks = { aroundJob() {} };
  const run: JobRunner['run'] = async (job) => {
    hooks.aroundJob();
    return perform(job).finally(hooks.aroundJob);
  };
  const engine = await openHere(dataDir, {
    limits,
    helper: () => ({ run, close: async () => {}, abandon: async () => {} }),
  });
  onTestFinished(async () => {
    vi.restoreAllMocks();
    await engine.close();
    root.remove();
  });
  await engine.createDatabase('db');
  /** Writes a reading each minute, whose value is that minute. */
  function write(device: string, first: number, length: number) {
    const lines = Array.from({ length }, (_, at) => `${keyOf(device)} t=${first + at} ${(first + at) * 60}`);
    return engine.write({ database: 'db', body: Buffer.from(lines.join('\n')), stampUnitNs: 1_000_000_000n });
  }
  /** Calls `engine.erase` until the deletion is complete, and resolves with the number of calls. */
  async function erase(erasure: Partial<Erasure>, startMs?: number): Promise<number> {
    const nextMs = await engine.erase({ ...RANGE, device: 'a', atMs: 1, ...erasure, startMs });
    return nextMs === undefined ? 1 : 1 + (await erase(erasure, nextMs));
  }
  const sizes = (of = engine) =>
    Object.fromEntries([...contentsOf(of, false, 1e6)].map(([key, { size }]) => [key, size]));
  return { engine, dataDir, hooks, write, erase, sizes };
}

test.each(['ab', 'ba'])('a move (%s) reads and copies only the smaller side', async ([from = '', to = '']) => {
  const { engine, dataDir, write, sizes } = await setUp();
  await write('a', 0, 50 * DAY);
  const { chunks } = await engine.compact();
  const files = readdirSync(join(dataDir, 'chunks'));
  await write('b', 50 * DAY, DAY);
  const [read, copied] = [vi.spyOn(ChunkCache.prototype, 'read'), vi.spyOn(HeadTable.prototype, 'append')];
  expect(await engine.move({ ...RANGE, from, to })).toMatchObject({ isMoved: true });
  const distinct = new Set(read.mock.calls.map(([file, at]) => `${file.id} ${at}`));
  expect(distinct.size).toBeLessThan(chunks / 4);
  expect(copied).toHaveBeenCalledTimes(DAY);
  await engine.expire();
  expect(readdirSync(join(dataDir, 'chunks'))).toEqual(expect.arrayContaining(files));
  expect(sizes()).toEqual({ [keyOf(to)]: 51 * DAY });
});

test.each([5, 3 * DAY])('a move onto %i readings is whole after a power cut at any job', async (length) => {
  const { engine, dataDir, hooks, write, sizes } = await setUp();
  await write('a', 0, DAY + 7);
  await write('b', DAY + 7, length);
  const images: string[] = [];
  hooks.aroundJob = () => {
    const image = `${dataDir}${images.length}`;
    crashCopy(dataDir, image);
    images.push(image);
  };
  await engine.move({ ...RANGE, from: 'a', to: 'b' });
  await engine.compact();
  hooks.aroundJob = () => {};
  expect(sizes()).toEqual({ [keyOf('a')]: 7, [keyOf('b')]: DAY + length });
  expect(images.length).toBeGreaterThan(1);
  for (const image of images) {
    const reopened = await openHere(image, { limits });
    const found = contentsOf(reopened);
    await reopened.close();
    expect(found).toEqual(contentsOf(engine));
  }
});

test('a deletion skips the hours without a selected value', async () => {
  const { write, erase, sizes } = await setUp();
  await write('a', 0, 30 * DAY);
  expect(await erase({ value: 20 * DAY })).toBe(2);
  expect(sizes()[keyOf('a')]).toBe(30 * DAY - 1);
});

test('reads skip the chunks of a deletion in several steps, which spares a reading written meanwhile', async () => {
  const { engine, write, erase, sizes } = await setUp();
  await write('a', 0, 6 * DAY);
  await engine.compact();
  const eraseHours = (from: number, to: number) => erase({ fromMs: from * 3_600_000, toMs: to * 3_600_000 });
  for (let hour = 0; hour < 100; hour += 10) await eraseHours(hour, hour + 10);
  const readings = engine.database('db')!.defaultPolicy!.measurement('reading')!;
  await engine.check();
  const read = vi.spyOn(ChunkCache.prototype, 'read');
  readings.page(readings.find(keyOf('a'))!, [], { fromNs: 0n, toNs: 2n ** 62n, descending: false, rowsMax: 1 });
  expect(read).toHaveBeenCalledTimes(1);
  await write('a', 5, 1);
  await eraseHours(100, 144);
  expect(sizes()).toEqual({ [keyOf('a')]: 1, 'deletion,device=a,edit=1,site=s': 6 * DAY });
});

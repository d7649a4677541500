import { execFileSync } from 'node:child_process';
import fs, { existsSync, mkdirSync, readdirSync, statSync, truncateSync } from 'node:fs';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { useEncryption } from '../../../core/base/encryption/index.ts';
import { seededRandom } from '../../../core/base/random/index.ts';
import { VirtualClock } from '../../../core/base/time/index.ts';
import { readCatalogue } from '../../../store/engine/catalogue/database-file.ts';
import { ChunkFile } from '../../../store/engine/chunks/index.ts';
import { besideOf } from '../../../store/engine/chunks/index-copy.ts';
import { dueRewrites } from '../../../store/engine/compaction.ts';
import { Compactor } from '../../../store/engine/compactor.ts';
import { Scrub } from '../../../store/engine/damage/index.ts';
import type { Engine } from '../../../store/engine/index.ts';
import { type Job, perform } from '../../../store/engine/maintenance/index.ts';
import { Partitions } from '../../../store/engine/partitions.ts';
import { openFile, type Points, type StoredFile } from '../../../store/engine/points.ts';
import { Reserve } from '../../../store/engine/reserve.ts';
import { crashCopy } from '../../support/crash-copy.ts';
import { newKeyFile } from '../../support/encryption.ts';
import { Patches } from '../../support/in-process/patches.ts';
import { sweep } from '../../support/tier.ts';
import { chunkFiles, flipBit, spoilFirstChunk } from '../damage-support.ts';
import { tempFolder } from '../servers.ts';
import { openHere } from './engine-support.ts';
import { DEVICES, History, HOUR_MS, MONTH_HOURS, nsOf, readings, START_MS, writeSixMonths } from './months-support.ts';

const MONTH_ROWS = DEVICES * MONTH_HOURS;
const patches = new Patches();
let folder: ReturnType<typeof tempFolder>;
let dataDir: string;
let clock: VirtualClock;
let engine: Engine;
let history: History;
let rewrittenRows: number;
/** Called after each job and each sync of a chunk file. */
let onStep: () => void;
let copies = 0;

beforeEach(() => {
  folder = tempFolder();
  dataDir = `${folder.path}/data`;
  mkdirSync(dataDir);
  clock = new VirtualClock(START_MS + 6 * MONTH_HOURS * HOUR_MS);
  [history, rewrittenRows, onStep] = [new History(), 0, () => {}];
  vi.spyOn(Compactor.prototype, 'tidy');
  setFreeBytes(1e12);
  patches.assign(fs, { fsyncSync: () => onStep(), fdatasyncSync: () => {} });
});
afterEach(async () => {
  await engine?.close();
  patches.undo();
  vi.restoreAllMocks();
  folder.remove();
});

const setFreeBytes = (bytes: number) => vi.spyOn(Reserve.prototype, 'freeBytes').mockResolvedValue(bytes);
const tidied = () => vi.mocked(Compactor.prototype.tidy).mock;
const bytesOnDisk = (): number => chunkFiles(dataDir).reduce((sum, path) => sum + statSync(path).size, 0);

async function run(job: Job) {
  const result = await perform(job);
  if (job.type === 'compact') for (const { rows } of result.files) rewrittenRows += rows;
  onStep();
  return result;
}

async function settle(): Promise<void> {
  await new Promise((resolve) => setImmediate(resolve));
  for (const { value } of tidied().results) await value;
}

async function open(path = dataDir): Promise<void> {
  await engine?.close();
  dataDir = path;
  engine = await openHere(path, { clock, helper: () => ({ run, close: async () => {}, abandon: async () => {} }) });
  history.engine = engine;
  await engine.createDatabase('db');
  await settle();
}

async function flush(): Promise<void> {
  await (tidied().contexts.at(-1) as Compactor).sealer.seal();
  await settle();
}

/** The folder as a kill would leave it now. */
function killedCopy(): string {
  const copy = `${folder.path}/${++copies}`;
  crashCopy(dataDir, copy);
  return copy;
}

function monthsPerFile(): number[] {
  return chunkFiles(dataDir).map((path) => {
    const { file, months } = openFile(path, 0, 0, 0);
    file.close();
    return months.length;
  });
}

/** Extracts the store of 0.4.0, and returns the path of its large file. */
async function extractOldStore(): Promise<string> {
  execFileSync('tar', ['-xzf', `${import.meta.dirname}/six-months-0.4.0.tar.gz`, '-C', dataDir]);
  await writeSixMonths(history);
  expect(monthsPerFile()).toEqual([6, 2]);
  return chunkFiles(dataDir)[0] as string;
}

async function sealSixMonths(): Promise<string[]> {
  await open();
  for (let month = 0; month < 6; month++) await history.fill(month * MONTH_HOURS, MONTH_HOURS);
  await flush();
  expect(monthsPerFile()).toEqual([1, 1, 1, 1, 1, 1]);
  rewrittenRows = 0;
  return chunkFiles(dataDir).sort();
}

test('new, late and wild readings neither read nor rewrite sealed months, and add few files', async () => {
  const sealed = await sealSixMonths();
  const reads = vi.spyOn(ChunkFile.prototype, 'packed');
  for (let n = 0; n < 16; n++) {
    await history.fill(6 * MONTH_HOURS + n * 84, 84);
    await history.write([
      [0, n, -1],
      [1, 20_000 * (n + 1), 1],
      [2, -20_000 * (n + 1), 1],
    ]);
    clock.advance(84 * HOUR_MS);
    await flush();
    await engine.expire();
  }
  await settle();
  expect(reads.mock.contexts.filter((file) => sealed.includes((file as ChunkFile).path))).toHaveLength(0);
  expect(sealed.filter(existsSync)).toEqual(sealed);
  expect(chunkFiles(dataDir).length).toBeLessThanOrEqual(7 + 3 * 3);
  expect(history.differences(engine)).toEqual([]);
  expect((await engine.compact()).files).toBe(8 + 1);
  expect(sealed.filter(existsSync)).toEqual(sealed.slice(1));
});

test('a policy has at most 257 partitions', () => {
  const files = Array.from({ length: 1_000 }, (_, era) => ({
    file: { isComplete: true },
    months: [2 * era, 2 * era + 1],
    eraRows: new Map([[era, 10_000]]),
  }));
  expect(new Partitions(files as unknown as StoredFile[]).files.size).toBe(257);
});

test('the parts of one flush stay newer than earlier writes when they meet in a partition', () => {
  const files = [1, 2, 3, 4, 4].map((generation, at) => ({
    file: { isComplete: true, bytes: at < 4 ? 100 : 100_000 },
    generation,
    rows: 1,
    firstNs: 0n,
    lastNs: 0n,
    months: [0],
    eraRows: new Map(),
  })) as unknown as StoredFile[];
  const due = (some: StoredFile[]) => dueRewrites(some, { durationNs: 0n, nowNs: 0n }, { isFull: false, stepBytes: 1 });
  expect([...due(files.slice(0, 4))]).toHaveLength(1);
  expect([...due(files)]).toEqual([]);
});

test('retention drops whole files', async () => {
  const sealed = await sealSixMonths();
  await engine.alterPolicy('db', 'autogen', { durationNs: nsOf(4.25 * MONTH_HOURS) - nsOf(0) });
  expect(await engine.expire()).toBe(MONTH_ROWS);
  await settle();
  expect([rewrittenRows, chunkFiles(dataDir).sort()]).toEqual([0, sealed.slice(1)]);
});

test('many tombstones, or a full compaction, rewrite only their own month', async () => {
  await sealSixMonths();
  for (let hour = 0; hour < 63; hour++) await history.delete(0, 2 * hour, 2 * hour);
  expect(await engine.expire()).toBe(0);
  await history.delete(0, 126, 126);
  expect(await engine.expire()).toBe(64);
  await history.delete(0, 2_000, 2_000);
  await engine.compact();
  await flush();
  expect(rewrittenRows).toBe(2 * MONTH_ROWS - 65);
  expect(readCatalogue(`${dataDir}/catalogue.db`).deletions).toEqual([]);
  expect(history.differences(engine)).toEqual([]);
});

test('the last value is found without visiting older months, or those that lack the field', async () => {
  await open();
  await engine.write({ database: 'db', body: Buffer.from(`m,d=3 rare=7 ${nsOf(671)}`), stampUnitNs: 1n });
  await sealSixMonths();
  for (const name of readdirSync(`${dataDir}/indexes`)) flipBit(`${dataDir}/indexes/${name}`, 8 * 20);
  await open();
  const [reads, visits] = [vi.spyOn(ChunkFile.prototype, 'read'), vi.spyOn(ChunkFile.prototype, 'firstFor')];
  await open();
  const m = readings(engine);
  const last = (key: string, field: string) => m.newest?.(m.find(key)!, m.fields.get(field)!, 0n);
  expect(last('m,d=4', 'rare')).toBeUndefined();
  expect(reads).toHaveBeenCalledTimes(0);
  expect(last('m,d=3', 'rare')?.value).toBe(7);
  expect(last('m,d=3', 'v')?.timeNs).toBe(nsOf(6 * MONTH_HOURS - 1));
  expect(visits).toHaveBeenCalledTimes(1 + 2);
});

test('retention checks flush a large head and drop idle chunks', async () => {
  await open();
  while (engine.stats().headBytes < 4 * 1024 * 1024) await history.fill(0, 2 * MONTH_HOURS);
  await engine.expire();
  await settle();
  expect(engine.stats().headBytes).toBe(0);
  expect(history.differences(engine)).toEqual([]);
  await engine.expire();
  expect(engine.stats().cacheBytes).toBeGreaterThan(0);
  await engine.expire();
  expect(engine.stats().cacheBytes).toBe(0);
});

test('restarts alone get the scrub through a large store', () => {
  const seen: string[] = [];
  const entries = { count: 30, payloadBytes: () => 2 ** 20 };
  const files = [1, 2, 3].map((id) => ({ file: { id, entries, packed: (at: number) => seen.push(`${id} ${at}`) } }));
  const points = { files, fileBytes: 90 * 2 ** 20 } as unknown as Points;
  for (let start = 0; start < 4; start++) new Scrub(points, `${dataDir}/scrub`).start();
  expect([new Set(seen).size, seen.length]).toEqual([90, 90 + 32]);
});

test.each([false, true])('a store of 0.4.0 migrates in a fraction of its size (encrypted: %s)', async (isEncrypted) => {
  await extractOldStore();
  if (isEncrypted) await useEncryption({ dataDir, encryptionKeyFile: newKeyFile() });
  setFreeBytes(0);
  await open();
  const before = bytesOnDisk();
  let peak = 0;
  onStep = () => {
    peak = Math.max(peak, bytesOnDisk());
  };
  setFreeBytes(before / 2);
  await open();
  expect(new Set(monthsPerFile())).toEqual(new Set([1]));
  expect(peak).toBeLessThan(1.3 * before);
  expect(history.differences(engine)).toEqual([]);
  expect((await engine.check()).damaged).toBe(0);
});

test('a store of 0.4.0 survives a kill at any step of its migration', async () => {
  const large = await extractOldStore();
  const { size } = statSync(large);
  const killed: string[] = [];
  let isTorn = false;
  onStep = () => {
    killed.push(killedCopy());
    if (isTorn || statSync(large).size <= size) return;
    isTorn = true;
    // Also simulate a kill 101 bytes into appending the file's new, shorter index.
    killed.push(killedCopy());
    truncateSync(large.replace(dataDir, killed.at(-1)!), size + 101);
  };
  setFreeBytes(sweep(5, 2) * size);
  await open();
  onStep = () => {};
  expect(killed.length).toBeGreaterThan(20);
  for (const [step, path] of killed.entries()) {
    await open(path);
    expect([history.differences(engine), engine.damage.losses()], `step ${step}`).toEqual([[], []]);
    expect(new Set(monthsPerFile())).toEqual(new Set([1]));
  }
});

test('a power cut during a split does not bring back the index copy of an earlier step', async () => {
  const large = await extractOldStore();
  const copy = besideOf(large, 'index');
  setFreeBytes(0);
  await open();
  let [synced, { size }, cut] = [fs.readFileSync(copy), statSync(large), ''];
  const wholeSize = size;
  patches.assign(fs, {
    fdatasyncSync(file) {
      if (existsSync(copy) && fs.fstatSync(file).ino === statSync(copy).ino) synced = fs.readFileSync(copy);
    },
  });
  onStep = () => {
    if (cut) return;
    size = Math.min(size, statSync(large).size);
    if (size === wholeSize || size === statSync(large).size) return;
    cut = killedCopy();
    truncateSync(large.replace(dataDir, cut), size + 101);
    fs.writeFileSync(copy.replace(dataDir, cut), synced);
  };
  setFreeBytes(2 * size);
  await open();
  expect(cut).not.toBe('');
  await open(cut);
  expect([history.differences(engine), engine.damage.losses()]).toEqual([[], []]);
});

test('a disk that fills during a split leaves no large file to repair', async () => {
  const { ino, size } = statSync(await extractOldStore());
  const { writeSync } = fs;
  const write = (file: number, ...rest: [Buffer, number, number, number]): number => {
    if (fs.fstatSync(file).ino !== ino) return writeSync(file, ...rest);
    writeSync(file, rest[0], 0, 101, rest[3]);
    patches.assign(fs, { writeSync });
    throw Object.assign(new Error('no space left on device'), { code: 'ENOSPC' });
  };
  patches.assign(fs, { writeSync: write as typeof writeSync });
  setFreeBytes(2 * size);
  await open();
  expect(fs.writeSync).toBe(writeSync);
  expect([history.differences(engine), await engine.damage.repair()]).toEqual([[], []]);
});

test('a split spares a copy that is a hard link', async () => {
  const link = `${folder.path}/snapshot`;
  fs.linkSync(await extractOldStore(), link);
  const before = fs.readFileSync(link);
  setFreeBytes(2 * before.length);
  await open();
  setFreeBytes(1e12);
  await flush();
  expect(fs.readFileSync(link).equals(before)).toBe(true);
  expect([history.differences(engine), new Set(monthsPerFile())]).toEqual([[], new Set([1])]);
});

test('a damaged file of 0.4.0 stays as it is until its loss is accepted', async () => {
  const large = await extractOldStore();
  const lost = spoilFirstChunk(large);
  await open();
  await open();
  expect(monthsPerFile()[0]).toBe(6);
  expect(engine.damage.losses()).toMatchObject([{ text: expect.stringContaining(`${lost} points`) }]);
  await engine.damage.losses()[0]?.settle();
  await flush();
  expect(new Set(monthsPerFile())).toEqual(new Set([1]));
});

test.each(Array.from({ length: sweep(2, 30) }, (_, seed) => seed))(
  'matches a model after late writes, deletions and kills (seed %i) [full]',
  async (seed) => {
    const random = seededRandom(seed);
    await open();
    // An era (eight-week time partition) gets chunk files of its own only if it has enough points. Start near that threshold, so that the
    // random writes and deletions cross it in both directions.
    await history.fill(400, 2_000);
    for (let step = 1; step <= 25; step++) {
      setFreeBytes([0, 60_000, 1e12][random.below(3)]!);
      const hour = random.below(5) * MONTH_HOURS - random.below(100);
      if (random.below(3) === 0)
        for (let n = 0; n < 5; n++) await history.delete(random.below(DEVICES), hour, hour + random.below(600));
      await history.fill(hour, 1 + random.below(300), step);
      await history.write([[0, random.below(5) * 50_000, step]]);
      await settle();
      let [stepsLeft, killed] = [random.below(25), ''];
      onStep = () => {
        if (stepsLeft-- === 0) killed = killedCopy();
      };
      await flush();
      await engine.expire();
      await settle();
      onStep = () => {};
      if (killed) await open(killed);
      expect(history.differences(engine), `step ${step}`).toEqual([]);
    }
  },
);

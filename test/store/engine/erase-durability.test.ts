import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { nodeLogFs } from '../../../core/base/wal/index.ts';
import { MEASUREMENTS } from '../../../core/protocol/index.ts';
import { restoreFiles } from '../../../store/engine/index.ts';
import { type JobRunner, perform } from '../../../store/engine/maintenance/index.ts';
import { Sealer } from '../../../store/engine/sealer.ts';
import { crashCopy } from '../../support/crash-copy.ts';
import { TestDisk } from '../../support/in-process/disk.ts';
import { contentsOf, openHere } from './engine-support.ts';

const SERIES = `${MEASUREMENTS.reading},device=a,site=s`;
const ERASE = { database: 'db', site: 's', device: 'a', metrics: ['wrong'], fromMs: 0, toMs: 1_000, atMs: 1 };

/** A store whose folder is copied after each commit of the catalogue, as a power cut would leave it. */
async function setUp() {
  const root = mkdtempSync(join(tmpdir(), 'lattice-erase-'));
  const dataDir = join(root, 'store');
  const disk = new TestDisk(dataDir);
  const images: string[] = [];
  const hooks = { beforeLogWrite: async () => {}, beforeJob: async () => {}, afterJob() {} };
  const run: JobRunner['run'] = async (job) => {
    await hooks.beforeJob();
    const result = await perform(job);
    if (job.type === 'seal') {
      const image = join(root, String(images.length));
      crashCopy(dataDir, image);
      images.push(image);
    }
    hooks.afterJob();
    return result;
  };
  const open: typeof nodeLogFs.open = async (...args) => {
    const file = await nodeLogFs.open(...args);
    return { ...file, writev: (...parts) => hooks.beforeLogWrite().then(() => file.writev(...parts)) };
  };
  const engine = await openHere(dataDir, {
    fs: { ...nodeLogFs, open },
    helper: () => ({ run, close: async () => {}, abandon: async () => {} }),
  });
  onTestFinished(async () => {
    await engine.close();
    disk.detach();
    rmSync(root, { recursive: true });
  });
  const write = (line: string) => engine.write({ database: 'db', body: Buffer.from(line), stampUnitNs: 1n });
  await engine.createDatabase('db');
  await write(`${SERIES} wrong=1,kept=2 1`);
  /** Starts the deletion, and holds its log record back. */
  async function startErasing() {
    const [reached, held] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
    hooks.beforeLogWrite = () => {
      reached.resolve();
      return held.promise;
    };
    const erased = engine.erase(ERASE);
    await reached.promise;
    return { erased, release: held.resolve };
  }
  async function expectKept(): Promise<void> {
    expect(images).not.toEqual([]);
    for (const image of images) {
      const reopened = await openHere(image);
      const point = contentsOf(reopened).get(SERIES)?.get(1n);
      await reopened.close();
      expect(point).toMatchObject({ kept: 2 });
    }
  }
  return { root, engine, disk, hooks, write, startErasing, expectKept };
}

test.each([false, true])("a merge waits for a deletion's surviving values (only series: %s)", async (isOnly) => {
  const { engine, hooks, write, startErasing, expectKept } = await setUp();
  await engine.check();
  if (!isOnly) await write(`${MEASUREMENTS.reading},device=b,site=s kept=3 1`);
  await engine.check();
  const { erased, release } = await startErasing();
  hooks.afterJob = () => setImmediate(release);
  expect(await engine.expire()).toBe(1);
  await erased;
  await expectKept();
});

test("a flush waits for a deletion's surviving values", async () => {
  const { engine, startErasing, expectKept } = await setUp();
  const { erased, release } = await startErasing();
  setImmediate(release);
  await Promise.all([engine.check(), erased]);
  await expectKept();
});

test.each(['ENOSPC', 'EIO'])('a deletion whose log write fails with %s keeps the other values', async (code) => {
  const { engine, disk, hooks, expectKept } = await setUp();
  if (code === 'ENOSPC') disk.fill(100_000);
  hooks.beforeLogWrite = () => Promise.reject(Object.assign(new Error(code), { code }));
  await engine.erase(ERASE);
  await expectKept();
});

test('a snapshot has the surviving values of a deletion during its flush', async () => {
  const { root, engine, hooks, write } = await setUp();
  const [seal, held] = [vi.spyOn(Sealer.prototype, 'seal'), Promise.withResolvers<void>()];
  onTestFinished(() => seal.mockRestore());
  hooks.beforeJob = () => held.promise;
  const earlierFlush = engine.check();
  await write(`${SERIES} wrong=1,kept=3 2`);
  const listed = engine.snapshot.list();
  await vi.waitUntil(() => seal.mock.calls.length === 2, 30_000);
  await engine.erase(ERASE);
  held.resolve();
  const [listing] = await Promise.all([listed, earlierFlush]);
  const files = listing.files.map((file) => ({
    ...file,
    pieces: file.pieces.map(({ version }) => engine.snapshot.read(file.id, version)),
  }));
  const catalogue = Buffer.from(listing.catalogue, 'base64');
  await restoreFiles(join(root, 'restored'), { catalogue, days: undefined, files }, (piece) => piece);
  const restored = await openHere(join(root, 'restored'));
  onTestFinished(() => restored.close());
  expect(contentsOf(restored).get(SERIES)?.get(2n)).toEqual({ kept: 3 });
});

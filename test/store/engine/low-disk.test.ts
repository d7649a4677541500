import { mkdtempSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { type JobRunner, perform } from '../../../store/engine/maintenance/index.ts';
import { TestDisk } from '../../support/in-process/disk.ts';
import { chunkFiles } from '../damage-support.ts';
import { openHere } from './engine-support.ts';

async function setUp(run: JobRunner['run'] = perform) {
  const disk = new TestDisk(mkdtempSync(join(tmpdir(), 'lattice-low-')));
  const engine = await openHere(disk.folder, {
    helper: () => ({ run, close: async () => {}, abandon: async () => {} }),
  });
  onTestFinished(async () => {
    await engine.close();
    disk.detach();
    rmSync(disk.folder, { recursive: true });
  });
  return { disk, engine };
}

test('the reserve is refilled after a sweep, not during it', async () => {
  const sizes: number[] = [];
  async function maintain(): Promise<void> {
    await engine.space.maintain();
    sizes.push(statSync(join(disk.folder, 'space.reserve'), { throwIfNoEntry: false })?.size ?? 0);
  }
  const { disk, engine } = await setUp(async (job) => {
    if (job.type === 'compact') await maintain();
    return perform(job);
  });
  await engine.createDatabase('db');
  await engine.write({ database: 'db', body: Buffer.from('m v=1 1'), stampUnitNs: 1n });
  await engine.check();
  await engine.dropMeasurement('db', 'm');
  await engine.space.maintain();
  disk.fill(1_000_000_000);
  await engine.expire();
  disk.fill(6 * 1024 * 1024);
  await maintain();
  expect(sizes).toEqual([0, 2 * 1024 * 1024]);
});

test("a merge that does not fit does not hold up another policy's", async () => {
  const { disk, engine } = await setUp();
  disk.fill(400_000);
  for (const [database, length] of Object.entries({ large: 3_000, small: 1 })) {
    await engine.createDatabase(database);
    for (let file = 0; file < 4; file++) {
      const lines = Array.from({ length }, (_, at) => `m v=${Math.sin(at)} ${file * length + at}`);
      await engine.write({ database, body: Buffer.from(lines.join('\n')), stampUnitNs: 1n });
      await engine.check();
    }
  }
  await engine.check();
  expect(chunkFiles(disk.folder)).toHaveLength(4 + 1);
});

test('a flush that failed on a full disk succeeds as soon as there is space', async () => {
  const { disk, engine } = await setUp();
  await engine.createDatabase('db');
  await engine.write({ database: 'db', body: Buffer.from('m v=1 1'), stampUnitNs: 1n });
  disk.fill();
  await expect(engine.compact()).rejects.toThrow('no space left');
  disk.repair();
  expect(await engine.compact()).toMatchObject({ points: 1 });
});

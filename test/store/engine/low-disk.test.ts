import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { TestDisk } from '../../support/in-process/disk.ts';
import { chunkFiles } from '../damage-support.ts';
import { openHere } from './engine-support.ts';

test("a merge that does not fit does not hold up another policy's", async () => {
  const disk = new TestDisk(mkdtempSync(join(tmpdir(), 'lattice-low-')));
  const engine = await openHere(disk.folder);
  onTestFinished(async () => {
    await engine.close();
    disk.detach();
    rmSync(disk.folder, { recursive: true });
  });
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

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { systemClock } from '../../../../core/base/time/index.ts';
import { openLog } from '../../../../core/base/wal/index.ts';
import { TestDisk } from '../../../support/in-process/disk.ts';

it('reads its records while the disk is read-only, and appends again afterwards', async () => {
  const disk = new TestDisk(mkdtempSync(join(tmpdir(), 'lattice-log-')));
  const log = await openLog({ directory: disk.folder }, { clock: systemClock });
  onTestFinished(async () => {
    disk.detach();
    await log.close();
    rmSync(disk.folder, { recursive: true });
  });
  await log.append(Buffer.from('kept'));
  disk.break('EROFS');
  await expect(log.append(Buffer.from('refused'))).rejects.toMatchObject({ code: 'DISK_FAILED' });
  expect((await log.read(0, 1_024)).map(({ payload }) => Buffer.from(payload).toString())).toEqual(['kept']);
  disk.repair();
  expect(await log.append(Buffer.from('next'))).toBe(1);
});

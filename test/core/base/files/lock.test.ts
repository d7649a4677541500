import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { lockDirectory } from '../../../../core/base/files/index.ts';
import { scratchFolder } from '../wal/support.ts';

it('names the file to delete when a lock without a start time may have a reused pid', async () => {
  const folder = await scratchFolder();
  const stale = join(folder, 'lock-1-0-0');
  writeFileSync(stale, '');
  await expect(lockDirectory(folder)).rejects.toThrow(`delete ${stale}.`);
  rmSync(stale);
  await (await lockDirectory(folder))();
});

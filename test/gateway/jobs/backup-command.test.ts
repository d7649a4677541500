import { expect, it, onTestFinished } from 'vitest';
import { commandResult } from '../../../gateway/jobs/backups/command.ts';

it("fails with a command's message, without its error code", async () => {
  const { argv } = process;
  onTestFinished(() => void Object.assign(process, { argv }));
  process.argv = [process.execPath, `${import.meta.dirname}/../../../lattice.ts`];
  const run = { signal: new AbortController().signal, onProgress() {} };
  await expect(commandResult(['backup', '-', '--data', import.meta.dirname], run)).rejects.toMatchObject({
    code: 'BACKUP_FAILED',
    message: expect.stringMatching(/^Cannot write a backup to -/),
  });
});

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { commandResult } from '../../../gateway/jobs/backups/command.ts';
import { scratchFolder } from '../../core/base/wal/support.ts';
import { ENTRY } from '../../support/entry.ts';
import { TestCommand } from '../../support/in-process/index.ts';

const ARGS = ['backup', '-', '--data', import.meta.dirname];

it("fails with a command's message, and keeps its warnings and error code apart", async () => {
  const [{ argv }, script] = [process, join(await scratchFolder(), 'warns.mjs')];
  writeFileSync(script, `console.error('A warning.'); await import(${JSON.stringify(ENTRY)});`);
  onTestFinished(() => void Object.assign(process, { argv }));
  process.argv = [process.execPath, script];
  await expect(commandResult(ARGS, { signal: new AbortController().signal, onProgress() {} })).rejects.toMatchObject({
    code: 'BACKUP_FAILED',
    message: expect.stringMatching(/^Cannot write a backup to -/),
    facts: { values: { output: expect.stringMatching(/^A warning\. USAGE: Cannot write a backup to -[^{]*$/) } },
  });
});

it('prints only the usual error line with --progress', async () => {
  const { stderr } = await new TestCommand([...ARGS, '--json', '--progress']).ended;
  expect(stderr).toMatch(/^USAGE: Cannot write a backup to -.*\n$/);
});

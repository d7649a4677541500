import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { VERSION } from '../../core/version.ts';
import { ROOT } from '../support/entry.ts';
import { TestCommand } from '../support/in-process/command.ts';

it('gives concurrent commands their own input, output and exit code', async () => {
  const run = (line: string, input?: string) => new TestCommand(line.split(' '), input).ended;
  const decode = 'decode mesh/v1/home/tank/state -';
  const results = await Promise.all([
    run('--version'),
    run('device list --bogus'),
    run(decode, '{"level":41}'),
    run(decode, '{"level":'),
    run('serve --replace node-2'),
  ]);
  expect(results).toMatchObject([
    { code: 0, stdout: `${VERSION}\n`, stderr: '' },
    { code: 2, stdout: '', stderr: expect.stringContaining("unknown option '--bogus'") },
    { code: 0, stdout: expect.stringMatching(/level +41/) },
    { code: 1 },
    { code: 2, stdout: '', stderr: expect.stringContaining('--replace needs --join') },
  ]);
  expect(process.exitCode).toBeUndefined();
});

it('has no command that bypasses io()', () => {
  const bypasses = (file: string): boolean =>
    /process\.(std(in|out|err)|exitCode)|console\.(log|warn|error)\(/.test(readFileSync(join(ROOT, file), 'utf8'));
  expect(globSync('cli/**/*.ts', { cwd: ROOT }).filter(bypasses)).toEqual([]);
});

import { spawnSync } from 'node:child_process';
import { globSync, readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { expect, it } from 'vitest';

const bench = (...args: string[]) =>
  spawnSync(process.execPath, [join(import.meta.dirname, 'main.ts'), ...args], { encoding: 'utf8' });

it('lists every benchmark in the folder', () => {
  const programs = globSync(join(import.meta.dirname, '*.ts'))
    .filter((file) => /readOptions\(/.test(readFileSync(file, 'utf8')))
    .map((file) => basename(file, '.ts'))
    .filter((name) => !name.startsWith('soak-'));
  const { status, stdout } = bench();
  expect(status).toBe(0);
  expect(stdout.match(/(?<=^ {2})\S+/gm)).toEqual(programs.sort());
});

it('passes options to the benchmark, and returns its exit code', () => {
  expect(bench('log', '--help')).toMatchObject({ status: 0, stdout: expect.stringContaining('Measures the log') });
  expect(bench('log', '--nonsense')).toMatchObject({ status: 2, stderr: expect.stringContaining('--nonsense') });
});

it('refuses a file that is not a benchmark', () => {
  expect(bench('figures')).toMatchObject({ status: 2, stderr: expect.stringContaining('no benchmark "figures"') });
});

import { expect, it } from 'vitest';
import { createProgram } from '../../../cli/program.ts';
import { ENTRY, lattice } from '../../support/mesh.ts';

const names = createProgram(ENTRY).commands.map((command) => command.name());
const listedIn = (help: string): string[] => help.match(/(?<=^ {2})(?!lattice )[a-z][a-z-]*/gm) ?? [];

it('fits a dozen existing commands and the next prompt on one screen', async () => {
  const { code, stdout } = await lattice('--help');
  const lines = stdout.split('\n');
  expect(code).toBe(0);
  expect(lines.length).toBeLessThanOrEqual(24);
  expect(lines.filter((line) => line.length > 80)).toEqual([]);
  expect(listedIn(stdout)).toHaveLength(12);
  expect(listedIn(stdout).slice(0, 6)).toEqual(['up', 'sim', 'flash', 'grafana', 'sub', 'chaos']);
  expect(names).toEqual(expect.arrayContaining(listedIn(stdout)));
});

it('lists every command, the global options and the exit codes with --all', async () => {
  const { code, stdout } = await lattice('help', '--all');
  expect(code).toBe(0);
  expect(listedIn(stdout)).toEqual(names);
  expect(stdout).toMatch(/--context.*Exit codes/s);
});

it.each([
  [['help'], 'Try the mesh:'],
  [['help', 'rollout'], 'Usage: lattice rollout '],
  [['help', 'device', 'add', 'kitchen', '--json'], 'Usage: lattice device add '],
])('%j prints "%s"', async (args, text) => {
  expect(await lattice(...args)).toMatchObject({ code: 0, stdout: expect.stringContaining(text) });
});

it.each([
  [[], 'lattice help --all'],
  [['rolout'], 'Did you mean rollout?'],
  [['help', 'nonsense'], "unknown command 'nonsense'"],
])('%j exits with 2 and says "%s"', async (args, text) => {
  expect(await lattice(...args)).toMatchObject({ code: 2, stderr: expect.stringContaining(text) });
});

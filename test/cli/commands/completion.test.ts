import { execFileSync } from 'node:child_process';
import { expect, it } from 'vitest';
import { lattice } from '../../support/mesh.ts';

const { stdout: script } = await lattice('completion', 'bash');
const bash = (command: string, ...args: string[]): string =>
  execFileSync('bash', ['-c', `${script}${command}`, 'bash', ...args], { encoding: 'utf8' }).trim();

it.each([
  ['st', 'status store state'],
  ['device r', 'rotate remove reject rename'],
  ['time --w', '--watch'],
  ['completion ', 'bash zsh fish'],
  ['user add grafana --role ', 'reader staff operator client'],
  ['user add --role = o', 'operator'],
  ['sim --data score --de', '--devices'],
  ['store import ', ''],
  ['lock backup -- ls --', ''],
])('bash completes "%s" to "%s"', (line, expected) => {
  const tab = `COMP_WORDS=(lattice "$@"); COMP_CWORD=$#; _lattice lattice "\${!#}"; echo "\${COMPREPLY[*]}"`;
  expect(bash(tab, ...line.split(' '))).toBe(expected);
});

it('registers file names as the fallback', () => {
  expect(bash('complete -p lattice')).toBe('complete -o default -F _lattice lattice');
});

import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { createProgram } from '../../../../cli/program.ts';
import { pasteableCommand, pasteableText } from '../../../../core/base/command/pasteable-command.ts';

createProgram('');
const root = mkdtempSync(join(tmpdir(), 'lattice-hints-'));
const program = join(root, 'cli.js');
writeFileSync(program, '');
for (const [folder, target] of Object.entries({
  linked: program,
  'node_modules/.bin': program,
  other: process.execPath,
})) {
  mkdirSync(join(root, folder), { recursive: true });
  symlinkSync(target, join(root, folder, 'lattice'));
}
afterAll(() => rmSync(root, { recursive: true }));

test.each([
  ['on PATH', { PATH: `${root}/linked` }, '.lattice', 'lattice sub'],
  ['not on PATH', {}, '.lattice', './cli.js sub'],
  ["only on npm's PATH", { PATH: `${root}/node_modules/.bin` }, '.lattice', './cli.js sub'],
  ['shadowed by another program', { PATH: `${root}/other:${root}/linked` }, '.lattice', './cli.js sub'],
  [
    'started by npm from elsewhere',
    { INIT_CWD: `${root}/other` },
    '.lattice',
    `${program} sub --data ${root}/.lattice`,
  ],
  ['given another data folder', {}, "it's mine", "./cli.js sub --data './it'\\''s mine'"],
])('a hint works when lattice is %s', (_name, env, data, expected) => {
  expect(pasteableCommand(join(root, data), { argv: ['node', program], env, cwd: () => root })('sub')).toBe(expected);
});

test("a checkout's messages name its executable, but only in commands", () => {
  const invocation = { argv: ['node', join(root, 'bin/lattice.js')], env: {}, cwd: () => root };
  const message = (name: string): string =>
    `The database lattice is in .lattice or \`lattice\`; see \`${name} status\`. Or: ${name} up\n  $ sudo ${name} flash`;
  expect(pasteableText(message('lattice'), invocation)).toBe(message('./bin/lattice.js'));
});

test.each([
  ['bin', 'USAGE: lattice has no account. Firing: lattice tower is hot', undefined],
  ['node_modules/lattice-mesh/bin', 'See `lattice status`.', undefined],
  ['bin', 'Run: lattice gap ack store', "Run: ./bin/lattice.js gap ack --data '/my $& mesh' store"],
  ['bin', '`lattice up` or `lattice login`', "`./bin/lattice.js up --data '/my $& mesh'` or `./bin/lattice.js login`"],
])("run from %s, keeps users' text and passes --data on: %s", (folder, text, expected) => {
  const argv = ['node', join(root, folder, 'lattice.js'), 'status', '--data', '/my $& mesh'];
  expect(pasteableText(text, { argv, env: {}, cwd: () => root })).toBe(expected ?? text);
});

import { execFileSync } from 'node:child_process';
import { existsSync, globSync, readFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { expect, it } from 'vitest';
import { brokenLinks, invalidCommands, invalidYaml, missingPaths } from './checks.ts';
import { commandTree } from './command-tree.ts';

const cwd = join(import.meta.dirname, '..', '..');
// List the files with git, or with a glob in a source archive, which has no git index.
const files = existsSync(join(cwd, '.git'))
  ? execFileSync('git', ['ls-files', '-z'], { cwd, encoding: 'utf8' }).split('\0')
  : globSync(['**', '.*', '.ci/*', '.github/**'], { cwd, exclude: ['node_modules', 'dist', '.lattice', '.artifacts'] });
const repository = new Map(
  files.map((file) => [file, file.endsWith('.md') ? readFileSync(join(cwd, file), 'utf8') : '']),
);
const commands = commandTree();

it.each(files.filter((file) => file.endsWith('.md')))('%s has valid links, paths, commands and YAML', (file) => {
  const text = repository.get(file)!;
  expect({
    links: brokenLinks(file, repository),
    paths: missingPaths(file, repository),
    commands: invalidCommands(text, commands),
    yaml: invalidYaml(text),
  }).toEqual({ links: [], paths: [], commands: [], yaml: [] });
});

it.each([
  ['docs/README.md', /^docs\/(?!design\/|README).*\.md$/],
  ['ARCHITECTURE.md', /^docs\/design\/.*\.md$/],
])('%s lists every page', (index, pattern) => {
  const links = files.filter((file) => pattern.test(file)).map((file) => `](${relative(dirname(index), file)})`);
  expect(links).not.toEqual([]);
  expect(links.filter((link) => !repository.get(index)!.includes(link))).toEqual([]);
});

it('keeps the README under 900 words, as `wc -w` counts them', () => {
  expect(repository.get('README.md')!.match(/\S+/g)!.length).toBeLessThan(900);
});

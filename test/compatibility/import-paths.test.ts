import { readFileSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import packageJson from '../../package.json' with { type: 'json' };
import { importPaths } from '../../scripts/import-paths.ts';
import { fixturePath, releases } from './releases.ts';

const files = new Map(importPaths());

describe.each(releases('import-paths.json'))('the package of %s', (release) => {
  // The list has `Object.keys` of each dist/PATH/index.js in the release's build.
  const released: Record<string, string> = JSON.parse(readFileSync(fixturePath(release, 'import-paths.json'), 'utf8'));

  test.each(Object.entries(released))('keeps lattice-mesh/%s and its exports', async (path, names) => {
    expect([...files.keys()]).toContain(path);
    const current = await import(files.get(path));
    expect(names.split(' ').filter((name) => name && !(name in current))).toEqual([]);
  });
});

test('exports no built folder that package.json does not name', () => {
  // The package's only TypeScript files are declarations. In a linked checkout, this pattern also gives the sources.
  expect(Object.keys(packageJson.exports).filter((key) => key.includes('*'))).toEqual(['./*.ts']);
  expect(import.meta.resolve('lattice-mesh/core/time')).toMatch(/dist\/core\/time\/index\.js$/);
  expect(import.meta.resolve('lattice-mesh/library/api.d.ts')).toMatch(/library\/api\.d\.ts$/);
  expect(() => import.meta.resolve('lattice-mesh/core/new-folder')).toThrow('is not defined by "exports"');
});

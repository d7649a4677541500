import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { ROOT } from '../support/entry.ts';
import { recordLibraryTypes } from './library-types.ts';
import { releases } from './releases.ts';

it("records the library's types so that they import only each other", () => {
  const folder = mkdtempSync(join(tmpdir(), 'lattice-types-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  recordLibraryTypes(ROOT, folder);
  const importsOf = (file) => [...new Set(readFileSync(join(folder, file), 'utf8').match(/(?<=from ')[^']+/g))];
  expect(Object.fromEntries(readdirSync(folder).map((file) => [file, importsOf(file)]))).toEqual({
    'library.d.ts': ['./library-definition.d.ts'],
    'library-definition.d.ts': [],
    'library-testing.d.ts': ['./library.d.ts'],
  });
});

it.each(['library.d.ts', 'library-testing.d.ts'])('compares the newest %s with the current types', (file) => {
  const compared = readFileSync(join(import.meta.dirname, 'released-library.ts'), 'utf8');
  const imported = [...compared.matchAll(/releases\/([^/]+)\/([^']+)/g)].filter((match) => match[2] === file);
  expect(imported.map((match) => match[1])).toEqual(releases(file).slice(-1));
});

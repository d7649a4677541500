import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { releases } from './releases.ts';

it.each(['library.d.ts', 'library-testing.d.ts'])('compares the newest %s with the current types', (file) => {
  const compared = readFileSync(join(import.meta.dirname, 'released-library.ts'), 'utf8');
  const imported = [...compared.matchAll(/releases\/([^/]+)\/([^']+)/g)].filter((match) => match[2] === file);
  expect(imported.map((match) => match[1])).toEqual(releases(file).slice(-1));
});

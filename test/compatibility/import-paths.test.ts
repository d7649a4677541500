import { expect, test } from 'vitest';
import { importPaths } from '../../scripts/import-paths.ts';
import released from './releases/0.5.0/import-paths.json' with { type: 'json' };

const files = new Map(importPaths());

// The list has `Object.keys` of each dist/PATH/index.js in the release's build.
test.each(Object.entries(released))('lattice-mesh/%s keeps the exports of 0.5.0', async (path, names) => {
  expect([...files.keys()]).toContain(path);
  const current = await import(files.get(path));
  expect(names.split(' ').filter((name) => name && !(name in current))).toEqual([]);
});

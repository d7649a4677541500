import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { lattice } from '../../support/mesh.ts';

const folder = mkdtempSync(join(tmpdir(), 'lattice-model-'));
afterAll(() => rmSync(folder, { recursive: true }));
writeFileSync(join(folder, 'types.ts'), 'export interface Room {}');

it.each([
  ['', 'read() keeps returning no values'],
  ["import { Room } from './types.ts';", 'use `import type`'],
])('explains a mistake in a model: %j', async (imports, message) => {
  const file = join(folder, 'room.ts');
  writeFileSync(file, `${imports}\nexport default { metrics: { t: {} }, start: () => ({ read: () => { t: 1 } }) };`);
  const { code, stderr } = await lattice('sim', file, '--dry-run', '--readings', '2');
  expect(code).not.toBe(0);
  expect(stderr).toContain(message);
});

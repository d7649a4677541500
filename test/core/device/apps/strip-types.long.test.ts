import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { collectProgram } from '../../../../cli/commands/deploy/collect.ts';
import { packApp, unpackApp } from '../../../../core/device/apps/index.ts';
import { bundleShim } from '../../../../firmware-shim/flash/shim-bundle.ts';

const folder = mkdtempSync(join(tmpdir(), 'lattice-types-'));
const at = (name: string) => join(folder, name);
beforeAll(async () => {
  writeFileSync(at('shim.mjs'), await bundleShim());
  writeFileSync(at('level.ts'), 'export const level: number = 42;');
  const start = 'start: (): object => ({ read: () => ({ level }) })';
  writeFileSync(
    at('tank.ts'),
    `import { level } from './level.js';\nexport default { metrics: { level: {} }, ${start} };`,
  );
});
afterAll(() => rmSync(folder, { recursive: true }));

/** Runs a program with the bundled shim, on a Node.js that does not strip types, as Debian's does not. */
function run(file: string) {
  const env = { ...process.env, NODE_OPTIONS: '--no-experimental-strip-types' };
  return spawnSync(process.execPath, [at('shim.mjs'), '--once', '--app', file], { env, encoding: 'utf8' });
}

it('a deployed TypeScript program runs on a Node.js without TypeScript support', async () => {
  const { entry, files } = collectProgram(at('tank.ts'), {
    include: [],
    platforms: new Map(),
    warn: expect.unreachable,
  });
  await packApp(entry, files, at('archive'));
  await unpackApp(at('archive'), at('unpacked'));
  expect(run(at('unpacked/tank.ts'))).toMatchObject({
    stderr: '',
    status: 0,
    stdout: '{"level":42}\n',
  });
  expect(run(at('tank.ts')).stderr).toContain('Send the file with `lattice deploy`');
});

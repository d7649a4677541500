import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { bundleShim } from '../../firmware-shim/flash/shim-bundle.ts';

/** Imitates Node.js 24. updates/old-node.full.test.ts uses the real one. */
const PRETEND = `--import=data:text/javascript,Object.defineProperty(process.versions, 'node', { value: '24.21.0' });
  delete globalThis.Temporal;
  for (const { prototype } of [Map, WeakMap]) delete prototype.getOrInsert, delete prototype.getOrInsertComputed;`;

it('on an old Node.js, the shim prints one line, and as a release rolls itself back', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'lattice-old-node-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const [program, file] = [join(folder, 'b/program.mjs'), join(folder, 'state.json')];
  mkdirSync(join(folder, 'b'));
  writeFileSync(program, await bundleShim());
  const onTrial = { runs: 'b', slots: { a: 3, b: 4 }, trial: { starts: 1, attempt: 2, before: 'a' }, provenVersion: 3 };
  writeFileSync(file, JSON.stringify(onTrial));
  const stateAfter = (env: NodeJS.ProcessEnv): unknown => {
    const { status, stderr } = spawnSync(process.execPath, [PRETEND, program, '--once'], { env, encoding: 'utf8' });
    expect(stderr).toMatch(/^This shim needs Node.js 26, and the device has 24.21.0. .*\n$/);
    expect(status).toBe(1);
    return JSON.parse(readFileSync(file, 'utf8'));
  };

  expect(stateAfter({})).toEqual(onTrial);
  expect(stateAfter({ LATTICE_RELEASE: 'a' })).toEqual(onTrial);
  const reason = expect.stringContaining('lattice device add NAME --kind pi');
  expect(stateAfter({ LATTICE_RELEASE: 'b' })).toEqual({
    runs: 'a',
    slots: { a: 3 },
    provenVersion: 3,
    failed: { version: 4, attempt: 2, isReturned: true, code: 'UPDATE_UNHEALTHY', reason },
  });
});

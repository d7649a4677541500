import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { eventually } from '../support/eventually.ts';
import { freeze } from '../support/freeze.ts';
import { isRunning, lattice, TestMesh } from '../support/mesh.ts';
import { checkpointHead, digests, laterJson } from './format-edits.ts';
import { extractData } from './releases.ts';

describe('lattice up on data of an unknown format', () => {
  let mesh: TestMesh;

  beforeEach(async () => {
    mesh = await TestMesh.prepare();
  });
  afterEach(() => mesh.destroy());

  const up = (): ReturnType<typeof lattice> =>
    lattice('up', '--no-demo', '--data', mesh.dataDir, '--port-base', String(mesh.portBase));

  it.each(['layout.json', 'network.json', 'secrets.json'])('refuses %s before it starts anything', async (name) => {
    const path = join(mesh.dataDir, name);
    await laterJson(path);
    expect(await up()).toMatchObject({
      code: 4,
      stderr: expect.stringContaining(`FORMAT_UNSUPPORTED: ${path} has version 9`),
    });
    expect(readFileSync(path, 'utf8')).toBe('{"version":9}');
    expect(existsSync(join(mesh.dataDir, 'logs'))).toBe(false);
  });

  it('names the process and the file, and exits with 4', async () => {
    extractData('0.1.0', mesh.dataDir);
    const folder = join(mesh.dataDir, 'broker-2');
    await checkpointHead('"version":1', '"version":9')(join(folder, 'checkpoint'));
    const before = digests(folder);
    const { code, stderr } = await up();
    expect(stderr).toContain(`FORMAT_UNSUPPORTED: broker-2: A frame of ${folder}/checkpoint has version 9`);
    expect(code).toBe(4);
    expect(digests(folder)).toEqual(before);
  });

  it('stops the mesh when a restarted process refuses its data [full]', async () => {
    await mesh.up('--brokers', '1', '--gateways', '1', '--no-demo');
    const { gateways, store } = mesh.endpoints;
    // Freeze the gateway first, so that it cannot overwrite the edited file.
    await freeze(gateways[0]!.pid);
    await laterJson(join(mesh.dataDir, 'gateway-1', 'progress.json'));
    process.kill(gateways[0]!.pid, 'SIGKILL');
    await eventually(() => expect(isRunning(mesh.pid)).toBe(false), 90_000);
    expect(await mesh.interrupt()).toBe(4);
    expect(isRunning(store.pid)).toBe(false);
  });
});

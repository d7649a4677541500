import { cpSync, mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { lockDirectory, startOf } from '../../../../core/base/files/index.ts';
import { type Endpoints, EndpointsFile, loadEndpoints, saveEndpoints } from '../../../../core/site/local-mesh/index.ts';

let directory: string;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'lattice-endpoints-'));
});
afterEach(() => rmSync(directory, { recursive: true, force: true }));

function endpoints(pid: number): Endpoints {
  const store = { url: 'http://127.0.0.1:1', db: 'lattice', pid };
  const account = { username: 'operator', password: 'p' };
  return { ready: true, brokers: [], gateways: [], store, console: '', ...account, site: 'home', dataDir: directory };
}

it('tells a copy of a running folder from another path to it', async () => {
  const at = (name: string): string => join(directory, name);
  const dataDir = at('original');
  mkdirSync(dataDir);
  await lockDirectory(dataDir);
  // Hands the lock to another live process.
  const own = readdirSync(dataDir)[0]!;
  const other = own.replace(/\d+-\d+/, `${process.ppid}-${await startOf(process.ppid)}`);
  renameSync(join(dataDir, own), join(dataDir, other));
  writeFileSync(join(dataDir, 'secrets.json'), '{}');
  await saveEndpoints(dataDir, { ...endpoints(1), dataDir });

  cpSync(dataDir, at('copy'), { recursive: true });
  expect(() => loadEndpoints(at('copy'))).toThrow(`is a copy of ${dataDir}`);
  await lockDirectory(at('copy'));
  expect(loadEndpoints(at('copy')).site).toBe('home');

  for (const alias of [symlinkSync, renameSync]) {
    alias(dataDir, at(alias.name));
    expect(loadEndpoints(at(alias.name)).site).toBe('home');
    await expect(lockDirectory(at(alias.name))).rejects.toMatchObject({ code: 'DATA_LOCKED' });
  }
});

describe('EndpointsFile', () => {
  it('ends with the last state when many are saved at once', async () => {
    let pid = 0;
    const failures: unknown[] = [];
    const file = new EndpointsFile({
      dataDir: directory,
      endpoints: () => endpoints(pid),
      onFailed: (error) => failures.push(error),
    });
    const saves = Array.from({ length: 10 }, (_, n) => {
      pid = n + 1;
      return file.save();
    });
    await Promise.all(saves);
    expect(failures).toEqual([]);
    expect(loadEndpoints(directory).store.pid).toBe(10);
    expect(readdirSync(directory)).toEqual(['mesh.json']);
  });

  it('reports a failure, rejects nothing, and continues', async () => {
    mkdirSync(join(directory, 'mesh.json'));
    const failures: unknown[] = [];
    const file = new EndpointsFile({
      dataDir: directory,
      endpoints: () => endpoints(7),
      onFailed: (error) => failures.push(error),
    });
    await Promise.all([file.save(), file.save()]);
    expect(failures).toHaveLength(2);
    rmSync(join(directory, 'mesh.json'), { recursive: true });
    await file.save();
    expect(loadEndpoints(directory).store.pid).toBe(7);
  });
});

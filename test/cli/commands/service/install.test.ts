import { spawnSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { userInfo } from 'node:os';
import { join, resolve } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { type InstallOptions, installService } from '../../../../cli/commands/service/install.ts';
import { useEncryption } from '../../../../core/base/encryption/index.ts';
import { tempFolder } from '../../../store/servers.ts';
import { newKeyFile } from '../../../support/encryption.ts';
import { ENTRY } from '../../../support/mesh.ts';
import { outputOf } from '../../../support/output-of.ts';

let folder: ReturnType<typeof tempFolder>;
let output: string;
let data: string;
beforeEach(() => {
  folder = tempFolder();
  output = join(folder.path, 'lattice.service');
  data = join(folder.path, 'my 100% data');
});
afterEach(() => folder.remove());

const install = (options: Partial<InstallOptions> = {}) =>
  outputOf(() =>
    installService({
      entry: ENTRY,
      data,
      output,
      user: userInfo().username,
      force: false,
      dryRun: false,
      json: false,
      ...options,
    }),
  );

test('writes the unit and a private data folder', async () => {
  expect((await install({ listen: '::1' })).stdout).toContain('systemctl enable lattice');
  expect(readFileSync(output, 'utf8')).toContain(
    `/bin/lattice.js serve --data "${folder.path}/my 100%% data" --listen ::1\n`,
  );
  expect(statSync(data).mode & 0o777).toBe(0o700);
});

test.runIf(existsSync('/usr/bin/systemd-analyze'))(
  'systemd accepts the unit and rates its exposure below 3',
  async () => {
    await install({ encryptionKeyFile: newKeyFile(), serial: true });
    const analyze = (...args: string[]) => spawnSync('systemd-analyze', [...args, output], { encoding: 'utf8' });
    expect(analyze('verify')).toMatchObject({ status: 0, stderr: expect.not.stringContaining('lattice.service') });
    expect(analyze('security', '--offline=true', '--threshold=29').status).toBe(0);
  },
);

test.runIf(existsSync('/usr/bin/ldd'))("keeps Node.js's own libraries visible to the service", async () => {
  await install();
  const bound = /^BindReadOnlyPaths=(.*)/m.exec(readFileSync(output, 'utf8'))?.[1]?.match(/"[^"]+"|\S+/g) ?? [];
  const visible = ['/usr', '/lib', '/lib64', ...bound.map((path) => path.replaceAll('"', ''))];
  const { stdout } = spawnSync('ldd', [process.execPath], { encoding: 'utf8' });
  const libraries = [...stdout.matchAll(/=> (\/.*) \(/g)].map(([, path]) => resolve(path as string));
  expect(libraries).not.toEqual([]);
  expect(libraries.filter((path) => !visible.some((parent) => path.startsWith(`${parent}/`)))).toEqual([]);
});

test('has a umask that keeps files private, yet lets the service enter the folders that systemd makes for mounts', async () => {
  const umask = Number.parseInt(/^UMask=(\d+)$/m.exec((await install({ dryRun: true })).stdout)?.[1] ?? '', 8);
  // Before version 250, root creates them with mode 755 less the unit's umask: https://github.com/systemd/systemd/issues/19899
  expect([0o755 & ~umask, 0o666 & ~umask]).toEqual([0o711, 0o600]);
});

test('opens serial ports, and no other device, only on request', async () => {
  const devices = async (serial: boolean) => (await install({ dryRun: true, serial })).stdout.match(/^\w*Device.*/gm);
  expect(await devices(false)).toEqual(['PrivateDevices=yes']);
  expect(await devices(true)).toEqual([
    'DevicePolicy=closed',
    ...[4, 166, 188, 204].map((n) => `DeviceAllow=char-${n} rw`),
  ]);
});

test('passes the encryption key as a credential, and refuses another key', async () => {
  const encryptionKeyFile = newKeyFile();
  await install({ encryptionKeyFile });
  const unit = readFileSync(output, 'utf8');
  expect(unit).toContain(
    ` --encryption-key-file ${encryptionKeyFile}\nLoadCredential=lattice-encryption-key:${encryptionKeyFile}\n`,
  );
  await useEncryption({ dataDir: data, encryptionKeyFile });
  expect((await install({ dryRun: true })).stdout).toBe(unit);
  await expect(install({ encryptionKeyFile: newKeyFile() })).rejects.toMatchObject({ code: 'ENCRYPTION_KEY_WRONG' });
});

test('replaces a different unit only with --force', async () => {
  await install();
  await install();
  await expect(install({ portBase: 21_000 })).rejects.toMatchObject({ code: 'REFUSED_FOR_SAFETY' });
  await install({ portBase: 21_000, force: true });
  expect(readFileSync(output, 'utf8')).toContain('--port-base 21000');
});

test('a dry run and invalid options change nothing', async () => {
  expect((await install({ dryRun: true })).stdout).toContain('ProtectSystem=strict');
  for (const options of [
    { user: 'no-such-user' },
    { listen: 'two\nlines' },
    { output: folder.path },
    { config: data },
  ]) {
    await expect(install(options)).rejects.toMatchObject({ code: 'USAGE' });
  }
  expect(readdirSync(folder.path)).toEqual([]);
});

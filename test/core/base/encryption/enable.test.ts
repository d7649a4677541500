import { copyFileSync, existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterEach, expect, it, vi } from 'vitest';
import { useEncryption } from '../../../../core/base/encryption/index.ts';
import {
  findKeyNote,
  KEY_CREDENTIAL,
  KEY_NOTE,
  readProtectedFileSync,
  writeProtectedFile,
} from '../../../../core/base/files/index.ts';
import { VirtualClock } from '../../../../core/base/time/index.ts';
import { openLog } from '../../../../core/base/wal/index.ts';
import { withSettings } from '../../../../core/site/local-mesh/index.ts';
import { digests } from '../../../compatibility/format-edits.ts';
import { filesWith, newKeyFile } from '../../../support/encryption.ts';
import { scratchFolder } from '../wal/support.ts';

afterEach(() => void vi.unstubAllEnvs());

async function folderWith(...names: string[]): Promise<string> {
  const dataDir = await scratchFolder();
  for (const name of names) {
    mkdirSync(dirname(join(dataDir, name)), { recursive: true });
    writeFileSync(join(dataDir, name), 'secret');
  }
  return dataDir;
}

it('does nothing without a key', async () => {
  const dataDir = await folderWith('secrets.json');
  expect(await useEncryption({ dataDir })).toBe(false);
  await writeProtectedFile(join(dataDir, 'secrets.json'), 'text');
  expect(readFileSync(join(dataDir, 'secrets.json'), 'utf8')).toBe('text');
  expect(existsSync(join(dataDir, KEY_NOTE))).toBe(false);
});

it("rewrites Lattice's files, removes their leftovers, and leaves the user's files alone", async () => {
  const own = [
    'secrets.json',
    'node/ca.key',
    'node/server-rsa.pem',
    'broker-7/checkpoint',
    'gateway-1/consensus/former/snapshot',
    'gateway-1/alerts.json',
    'gateway-1/automations.json',
  ];
  const users = ['.vscode/settings.json', 'config/mine.yaml', 'server.key', 'settings.yaml'];
  const dataDir = await folderWith(...own, ...users, 'secrets.json.12-3.tmp', 'broker-1/checkpoint.tmp');
  await useEncryption({ dataDir, encryptionKeyFile: newKeyFile() });
  expect(filesWith(dataDir, 'secret').sort()).toEqual(users);
  for (const name of own) expect(readProtectedFileSync(join(dataDir, name)).toString()).toBe('secret');
});

it('finishes an interrupted rewrite without being given the key again', async () => {
  const dataDir = await folderWith('checkpoint');
  await useEncryption({ dataDir, encryptionKeyFile: newKeyFile() });
  writeFileSync(join(dataDir, 'progress.json'), 'secret');
  await useEncryption({ dataDir });
  expect(filesWith(dataDir, 'secret')).toEqual([]);
});

it.each([true, false])('refuses another key before it changes anything (with the note: %s)', async (hasNote) => {
  const dataDir = await folderWith('checkpoint');
  await useEncryption({ dataDir, encryptionKeyFile: newKeyFile() });
  writeFileSync(join(dataDir, 'accounts.json'), 'plain');
  if (!hasNote) rmSync(join(dataDir, KEY_NOTE));
  const before = digests(dataDir);
  const refused = useEncryption({ dataDir, encryptionKeyFile: newKeyFile() });
  await expect(refused).rejects.toMatchObject({ code: 'ENCRYPTION_KEY_WRONG' });
  expect(digests(dataDir)).toEqual(before);
});

it('refuses a missing or malformed key file, a key inside the folder, and a folder in use', async () => {
  const dataDir = await folderWith('checkpoint');
  const key = newKeyFile();
  copyFileSync(key, join(dataDir, 'key'));
  writeFileSync(`${key}.short`, 'abcd');
  const log = await openLog({ directory: join(dataDir, 'journal') }, { clock: new VirtualClock() });
  const before = digests(dataDir);
  const codes = {
    [`${key}.absent`]: 'ENCRYPTION_KEY_MISSING',
    [`${key}.short`]: 'ENCRYPTION_KEY_WRONG',
    [join(dataDir, 'key')]: 'REFUSED_FOR_SAFETY',
    [key]: 'DATA_LOCKED',
  };
  for (const [encryptionKeyFile, code] of Object.entries(codes)) {
    await expect(useEncryption({ dataDir, encryptionKeyFile })).rejects.toMatchObject({ code });
  }
  expect(digests(dataDir)).toEqual(before);
  await log.close();
});

it('takes a systemd credential, and remembers the named file even if it is unreadable', async () => {
  const dataDir = await folderWith('checkpoint');
  const key = newKeyFile();
  copyFileSync(key, join(dirname(key), KEY_CREDENTIAL));
  vi.stubEnv('CREDENTIALS_DIRECTORY', dirname(key));
  await useEncryption({ dataDir });
  expect(filesWith(dataDir, 'secret')).toEqual([]);
  expect(findKeyNote(dataDir)?.keyFile).toBeUndefined();
  await useEncryption({ dataDir, encryptionKeyFile: `${key}.of-root` });
  expect(findKeyNote(dataDir)?.keyFile).toBe(`${key}.of-root`);
});

it("gives the mesh's key to a process whose folder is elsewhere", async () => {
  const [dataDir, encryptionKeyFile] = [await folderWith(), newKeyFile()];
  await useEncryption({ dataDir, encryptionKeyFile });
  writeFileSync(join(dataDir, 'settings.yaml'), 'store: { dataDir: /mnt/big }');
  const [store] = withSettings(dataDir, [{ name: 'store', kind: 'store', config: {} }]);
  expect(store?.config).toEqual({ dataDir: '/mnt/big', encryptionKeyFile });
});

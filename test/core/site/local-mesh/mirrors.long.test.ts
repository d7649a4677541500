import { readFileSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { loadOrCreateSigningKey } from '../../../../core/auth/index.ts';
import { useEncryption } from '../../../../core/base/encryption/index.ts';
import { findKeyNote, KEY_NOTE } from '../../../../core/base/files/index.ts';
import {
  loadSecrets,
  readSecrets,
  readSettings,
  repairMeshFiles,
  repairSettings,
  saveSecrets,
} from '../../../../core/site/local-mesh/index.ts';
import { filesWith, newKeyFile } from '../../../support/encryption.ts';
import { scratchFolder } from '../../base/wal/support.ts';

const SETTINGS = '# TLS only\ntls:\n  required: true\ngateway:\n  retention:\n    readingsDays: 30\n';

/** Calls `check` with each bit of the file flipped in turn. */
async function withEachFlip(path: string, check: () => unknown): Promise<void> {
  const bytes = readFileSync(path);
  for (let bit = 0; bit < bytes.length * 8; bit++) {
    const at = bit >> 3;
    writeFileSync(path, Buffer.from(bytes).fill(bytes.readUInt8(at) ^ (1 << (bit & 7)), at, at + 1));
    await check();
  }
  writeFileSync(path, bytes);
}

async function folderWithSettings(): Promise<{ dataDir: string; path: string }> {
  const dataDir = await scratchFolder();
  writeFileSync(join(dataDir, 'settings.yaml'), SETTINGS);
  await repairSettings(dataDir, undefined);
  return { dataDir, path: join(dataDir, 'settings.yaml') };
}

it('reads the same secrets after any flip, and never makes new ones [full]', async () => {
  const dataDir = await scratchFolder();
  const secrets = await loadSecrets(dataDir);
  await withEachFlip(join(dataDir, 'secrets.json'), () => expect(readSecrets(dataDir)).toEqual(secrets));
  rmSync(join(dataDir, 'secrets.json'));
  expect(await loadSecrets(dataDir)).toEqual(secrets);
});

it('applies an edit of one character in a password, and keeps no replaced secret', async () => {
  const dataDir = await scratchFolder();
  const [secrets, path] = [await loadSecrets(dataDir), join(dataDir, 'secrets.json')];
  await saveSecrets(dataDir, { ...secrets, operator: { ...secrets.operator, password: 'greenhouse-1' } });
  expect(filesWith(dataDir, secrets.operator.password)).toEqual([]);
  writeFileSync(path, readFileSync(path, 'utf8').replace('greenhouse-1', 'greenhouse-2'));
  await repairMeshFiles(dataDir, undefined);
  expect((await loadSecrets(dataDir)).operator.password).toBe('greenhouse-2');
  expect(filesWith(dataDir, 'greenhouse-1')).toEqual([]);
});

it('requires TLS after any flip in the settings', async () => {
  const { dataDir, path } = await folderWithSettings();
  await withEachFlip(path, () => expect(readSettings(dataDir).tls).toEqual({ required: true }));
});

it.each([
  [SETTINGS.replace('30', '70'), { gateway: { retention: { readingsDays: 70 } }, tls: { required: true } }],
  [SETTINGS.slice(0, SETTINGS.indexOf('gateway')), { tls: { required: true } }],
  ['', {}],
])('treats %j as an edit, unless nothing has written the file', async (text, expected) => {
  const { dataDir, path } = await folderWithSettings();
  const before = readSettings(dataDir);
  writeFileSync(path, text);
  expect(readSettings(dataDir)).toEqual(expected);
  utimesSync(path, 1, 1);
  expect(readSettings(dataDir)).toEqual(before);
});

it('reports a mistake in edited settings', async () => {
  const { dataDir, path } = await folderWithSettings();
  writeFileSync(path, `${SETTINGS}broker: [\n`);
  expect(() => readSettings(dataDir)).toThrow(expect.objectContaining({ code: 'CONFIG_INVALID' }));
});

it('finds the key of a folder whose note is damaged or missing, and repairs it', async () => {
  const dataDir = await scratchFolder();
  await useEncryption({ dataDir, encryptionKeyFile: newKeyFile() });
  const [note, path] = [findKeyNote(dataDir), join(dataDir, KEY_NOTE)];
  const bytes = readFileSync(path);
  await withEachFlip(path, () => expect(findKeyNote(dataDir)).toEqual(note));
  rmSync(path);
  expect(await useEncryption({ dataDir })).toBe(true);
  expect(readFileSync(path)).toEqual(bytes);
});

it('restores a damaged signing key, and replaces a deleted one', async () => {
  const path = join(await scratchFolder(), 'operator.key');
  const { publicKey } = await loadOrCreateSigningKey(path);
  const bytes = readFileSync(path);
  writeFileSync(path, Buffer.from(bytes).fill(bytes.readUInt8(70) ^ 1, 70, 71));
  expect((await loadOrCreateSigningKey(path)).publicKey).toBe(publicKey);
  expect(readFileSync(path)).toEqual(bytes);
  rmSync(path);
  expect((await loadOrCreateSigningKey(path)).publicKey).not.toBe(publicKey);
});

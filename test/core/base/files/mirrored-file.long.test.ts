import { existsSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, vi } from 'vitest';
import { useEncryption } from '../../../../core/base/encryption/index.ts';
import {
  checkJsonVersion,
  loadMirrored,
  readMirrored,
  removeMirrored,
  writeMirrored,
} from '../../../../core/base/files/index.ts';
import { filesWith, newKeyFile } from '../../../support/encryption.ts';
import { scratchFolder } from '../wal/support.ts';

const TEXT = '{\n  "version": 1,\n  "siteKey": "Küche-0123",\n  "password": "hunter21"\n}\n';

async function mirrored(isEncrypted = false): Promise<{ dataDir: string; path: string; mirror: string }> {
  const dataDir = await scratchFolder();
  if (isEncrypted) await useEncryption({ dataDir, encryptionKeyFile: newKeyFile() });
  const path = join(dataDir, 'secrets.json');
  await writeMirrored(path, TEXT);
  return { dataDir, path, mirror: `${path}.mirror` };
}

function* damagedVersions(bytes: Buffer): Generator<Buffer> {
  for (let at = 0; at < bytes.length; at++) {
    yield bytes.subarray(0, at);
    yield Buffer.from(bytes).fill(0, at);
    for (const mask of [1, 2, 4, 8, 16, 32, 64, 128, 3, 255])
      yield Buffer.from(bytes).fill((bytes[at] as number) ^ mask, at, at + 1);
  }
}

it.each([false, true])(
  'reads through every flip and truncation of either file (encrypted: %s)',
  async (isEncrypted) => {
    const { path, mirror } = await mirrored(isEncrypted);
    for (const file of [path, mirror]) {
      const bytes = readFileSync(file);
      for (const damaged of damagedVersions(bytes)) {
        writeFileSync(file, damaged);
        expect(String(readMirrored(path))).toBe(TEXT);
      }
      writeFileSync(file, bytes);
    }
  },
);

it('repairs either file on a load, privately, and logs a restored file', async () => {
  const { path, mirror } = await mirrored();
  const [log, before] = [{ warn: vi.fn() }, readFileSync(mirror)];
  for (const file of [mirror, path]) {
    rmSync(file);
    expect(await loadMirrored(path, String, { log })).toBe(TEXT);
    expect(statSync(file).mode & 0o777).toBe(0o600);
  }
  expect([readFileSync(path, 'utf8'), readFileSync(mirror)]).toEqual([TEXT, before]);
  expect(log.warn).toHaveBeenCalledTimes(1);
});

it('does not mistake a flipped version for a later format', async () => {
  const { path } = await mirrored();
  writeFileSync(path, TEXT.replace('1', '3'));
  await checkJsonVersion(path);
  await writeMirrored(path, TEXT.replace('1', '3'));
  await expect(checkJsonVersion(path)).rejects.toMatchObject({ code: 'FORMAT_UNSUPPORTED' });
});

it.each(['another password', 'hunter22'])('keeps the edit %s, and leaves no old secret', async (password) => {
  const { dataDir, path } = await mirrored();
  writeFileSync(path, TEXT.replace('hunter21', password));
  expect(await loadMirrored(path, String, { isEdit: ({ isOneBit }) => !isOneBit })).toContain(password);
  expect(filesWith(dataDir, 'hunter21')).toEqual([]);
  writeFileSync(path, '');
  expect(String(readMirrored(path))).toContain(password);
});

it('does not mirror content that its owner refuses', async () => {
  const { path, mirror } = await mirrored();
  rmSync(mirror);
  writeFileSync(path, '{');
  await expect(loadMirrored(path, (content) => JSON.parse(String(content)))).rejects.toThrow(SyntaxError);
  expect(existsSync(mirror)).toBe(false);
});

it('leaves a file deleted if users may delete it, or its owner did', async () => {
  const { path, mirror } = await mirrored();
  rmSync(path);
  expect(await loadMirrored(path, String, { isDeletable: true })).toBeUndefined();
  expect(existsSync(mirror)).toBe(false);
  await writeMirrored(path, TEXT);
  await removeMirrored(path);
  expect(await loadMirrored(path, String)).toBeUndefined();
});

it('removes a mirror that it cannot update', async () => {
  // Names end at 255 bytes: the file's temporary name fits, and the mirror's does not.
  const path = join(await scratchFolder(), 'x'.repeat(255 - `.${process.pid}-999999.tmp`.length));
  const mirror = `${path}.mirror`;
  writeFileSync(mirror, 'outdated');
  await writeMirrored(path, '{}');
  expect([readFileSync(path, 'utf8'), existsSync(mirror)]).toEqual(['{}', false]);
});

it('is encrypted with its folder', async () => {
  const { dataDir, path } = await mirrored();
  await useEncryption({ dataDir, encryptionKeyFile: newKeyFile() });
  expect(filesWith(dataDir, 'hunter21')).toEqual([]);
  rmSync(path);
  expect(String(readMirrored(path))).toBe(TEXT);
});

import { copyFileSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import { expect, it } from 'vitest';
import { useEncryption } from '../../../core/base/encryption/index.ts';
import { KEY_NOTE, removeMirrored } from '../../../core/base/files/index.ts';
import { digests } from '../../compatibility/format-edits.ts';
import { scratchFolder } from '../../core/base/wal/support.ts';
import { filesWith, newKeyFile } from '../../support/encryption.ts';
import { contentsOf, type Model, openHere } from './engine-support.ts';

/** Two measurements in one chunk file, and one in the log. */
async function fill(dataDir: string): Promise<Model> {
  const engine = await openHere(dataDir);
  await engine.createDatabase('db');
  const write = (name: string): Promise<unknown> =>
    engine.write({ database: 'db', body: Buffer.from(`${name},device=secret text="secret" 1`), stampUnitNs: 1n });
  await write('first');
  await write('second');
  await engine.check();
  await write('third');
  const contents = contentsOf(engine);
  await engine.close();
  return contents;
}

async function found(dataDir: string): Promise<{ contents: Model; damaged: number }> {
  const engine = await openHere(dataDir);
  const result = { contents: contentsOf(engine), damaged: engine.stats().damaged };
  await engine.close();
  return result;
}

function editFirstChunk(dataDir: string, edit: (frame: Buffer) => void): void {
  const path = join(dataDir, 'chunks', readdirSync(join(dataDir, 'chunks'))[0]!);
  const content = readFileSync(path);
  edit(content.subarray(0, 48 + content.readUInt32LE(8)));
  writeFileSync(path, content);
}

const points = (model: Model): number => [...model.values()].reduce((sum, series) => sum + series.size, 0);

it('rewrites an existing store, also after a crash between the catalogue and its copy', async () => {
  const dataDir = await scratchFolder();
  const contents = await fill(dataDir);
  expect(filesWith(dataDir, 'secret')).toHaveLength(4);
  const plainCopy = readFileSync(join(dataDir, 'catalogue.db.copy'));
  await useEncryption({ dataDir, encryptionKeyFile: newKeyFile() });
  for (let start = 0; start < 2; start++) {
    expect(await found(dataDir)).toEqual({ contents, damaged: 0 });
    expect(filesWith(dataDir, 'secret')).toEqual([]);
    writeFileSync(join(dataDir, 'catalogue.db.copy'), plainCopy);
  }
});

it('still counts a chunk that was damaged before the rewrite', async () => {
  const dataDir = await scratchFolder();
  await fill(dataDir);
  editFirstChunk(dataDir, (frame) => frame.fill(0xee, 50, 52));
  await useEncryption({ dataDir, encryptionKeyFile: newKeyFile() });
  const { contents, damaged } = await found(dataDir);
  expect([points(contents), damaged]).toEqual([2, 1]);
});

it.each([
  ['its ciphertext', (frame: Buffer) => frame.fill(0xee, 80, 84)],
  ['its magic', (frame: Buffer) => frame.write('CHNK')],
])('treats a chunk with a valid CRC as damaged when %s was changed', async (_what, edit) => {
  const dataDir = await scratchFolder();
  await useEncryption({ dataDir, encryptionKeyFile: newKeyFile() });
  await fill(dataDir);
  editFirstChunk(dataDir, (frame) => {
    edit(frame);
    frame.writeUInt32LE(crc32(frame.subarray(8)), 4);
  });
  const { contents, damaged } = await found(dataDir);
  expect([points(contents), damaged]).toEqual([2, 1]);
});

it('refuses a chunk file that has another key', async () => {
  const [dataDir, other] = [await scratchFolder(), await scratchFolder()];
  for (const folder of [dataDir, other]) {
    await useEncryption({ dataDir: folder, encryptionKeyFile: newKeyFile() });
    await fill(folder);
  }
  const name = join('chunks', readdirSync(join(other, 'chunks'))[0]!);
  copyFileSync(join(other, name), join(dataDir, name));
  await expect(openHere(dataDir)).rejects.toMatchObject({ code: 'ENCRYPTION_KEY_WRONG' });
});

it('makes a backup that opens only with the key', async () => {
  const [dataDir, backup, encryptionKeyFile] = [await scratchFolder(), join(await scratchFolder(), 'b'), newKeyFile()];
  await useEncryption({ dataDir, encryptionKeyFile });
  const contents = await fill(dataDir);
  const engine = await openHere(dataDir);
  await engine.backup(backup);
  await engine.close();
  expect(filesWith(backup, 'secret')).toEqual([]);
  const before = digests(backup);
  await expect(openHere(backup)).rejects.toMatchObject({ code: 'ENCRYPTION_KEY_MISSING' });
  const wrong = useEncryption({ dataDir: backup, encryptionKeyFile: newKeyFile() });
  await expect(wrong).rejects.toMatchObject({ code: 'ENCRYPTION_KEY_WRONG' });
  expect(digests(backup)).toEqual(before);
  await useEncryption({ dataDir: backup, encryptionKeyFile });
  expect(await found(backup)).toEqual({ contents, damaged: 0 });

  await removeMirrored(join(dataDir, KEY_NOTE));
  await expect(openHere(dataDir)).rejects.toMatchObject({ code: 'ENCRYPTION_KEY_MISSING' });
});

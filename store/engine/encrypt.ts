import { readdirSync, renameSync, rmSync } from 'node:fs';
import { keyFor, lockDirectory, makePrivateDirectory, syncDirectory } from '../../core/base/files/index.ts';
import { diskError } from '../../core/base/wal/index.ts';
import { checkCatalogueFormat, encryptCatalogue } from './catalogue/index.ts';
import { ChunkFile, ChunkFileWriter, checkChunkFormat, isPlainChunkFile } from './chunks/index.ts';
import { daysPath } from './days/index.ts';
import { chunkFileId, type Places, placesOf } from './maintenance/index.ts';

/** Checks the catalogue and chunk files without writing. Rejects with FORMAT_UNSUPPORTED, and for a wrong or missing key. */
export async function checkStoreFormats(places: Places): Promise<void> {
  await checkCatalogueFormat(places.catalogue);
  for (const path of chunkFilesOf(places)) await checkChunkFormat(path);
}

/** In an encrypted folder, rewrites the catalogue and the chunk files that are still plain, each atomically. The caller holds the lock. */
export async function encryptStoreFiles(places: Places): Promise<void> {
  if (keyFor(places.catalogue) === undefined) return;
  try {
    encryptCatalogue(places.catalogue);
    for (const path of chunkFilesOf(places).filter(isPlainChunkFile)) {
      rmSync(daysPath(places.catalogue), { force: true });
      encryptChunkFile(path, `${places.chunks}/encrypting.tmp`);
      await syncDirectory(places.chunks);
    }
  } catch (error) {
    throw diskError(error, `Encrypting the store's files in ${places.chunks}`);
  }
}

/** Encrypts the files of a stopped store. Rejects with DATA_LOCKED. */
export async function encryptStore(dataDir: string): Promise<void> {
  const places = placesOf(dataDir);
  for (const folder of [places.chunks, `${dataDir}/log`]) await makePrivateDirectory(folder);
  await checkStoreFormats(places);
  const unlock = await lockDirectory(`${dataDir}/log`);
  await encryptStoreFiles(places).finally(unlock);
}

function chunkFilesOf({ chunks }: Places): string[] {
  return readdirSync(chunks).flatMap((name) => (chunkFileId(name) === undefined ? [] : [`${chunks}/${name}`]));
}

function encryptChunkFile(path: string, temporary: string): void {
  const file = new ChunkFile(0, path);
  if (file.isMissing) throw new Error(`${path} cannot be opened`);
  const writer = new ChunkFileWriter(temporary);
  try {
    for (let at = 0; at < file.entries.count; at++)
      writer.addFrame(Buffer.from(file.entries.header(at)), file.packed(at, true));
    writer.finish(!file.isComplete);
    renameSync(temporary, path);
  } catch (error) {
    writer.abandon();
    throw error;
  } finally {
    file.close();
  }
}

import { utimes } from 'node:fs/promises';
import { dirname } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { makePrivateDirectory, writeProtectedFile } from '../../../core/base/files/index.ts';
import { changeCatalogue } from '../catalogue/index.ts';
import { ChunkFileWriter } from '../chunks/index.ts';
import { besideOf, markDamaged, tryWrite } from '../chunks/index-copy.ts';
import { daysPath } from '../days/index.ts';
import { chunkPath, placesOf } from '../maintenance/index.ts';
import type { FileFacts } from '../snapshot-types.ts';
import { framesIn } from './format.ts';

/**
 * Writes a snapshot's files to a new store folder, using that folder's encryption key. If `read` returns undefined for a piece of a file,
 * the file is marked as incomplete, so that the store reports the loss.
 */
export async function restoreFiles<Piece>(
  dataDir: string,
  {
    catalogue,
    days,
    files,
  }: { catalogue: Buffer; days: Buffer | undefined; files: (FileFacts & { pieces: Piece[] })[] },
  read: (piece: Piece) => Promise<Buffer | undefined>,
): Promise<void> {
  const places = placesOf(dataDir);
  for (const folder of [places.chunks, dirname(daysPath(places.catalogue))]) await makePrivateDirectory(folder);
  await writeProtectedFile(places.catalogue, gunzipSync(catalogue));
  // The restored site has a new log, and a new cluster whose fencing tokens may be lower.
  changeCatalogue(places.catalogue, [['putState', 'log_position', 0], ['dropFences']]);
  if (days) await writeProtectedFile(daysPath(places.catalogue), days);
  for (let { id, mtimeMs, isComplete, fields, pieces } of files) {
    const path = chunkPath(places, id);
    const writer = new ChunkFileWriter(path);
    try {
      for (const piece of pieces) {
        const bytes = await read(piece);
        isComplete &&= bytes !== undefined;
        for (const [header, packed] of bytes ? framesIn(bytes) : []) {
          if (packed === undefined) markDamaged(path);
          writer.addFrame(header, packed);
        }
      }
      writer.finish(!isComplete);
    } catch (error) {
      writer.abandon();
      throw error;
    }
    await utimes(path, mtimeMs / 1_000, mtimeMs / 1_000);
    if (fields) tryWrite(besideOf(path, 'fields'), fields);
  }
}

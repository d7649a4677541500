import {
  closeSync,
  constants,
  copyFileSync,
  fsyncSync,
  mkdirSync,
  openSync,
  renameSync,
  rmSync,
  statfsSync,
  statSync,
} from 'node:fs';
import { dirname } from 'node:path';
import { assertRoom, keyFor } from '../../../core/base/files/index.ts';
import { readCopy, restoreCopy } from '../catalogue/copy.ts';
import { readCatalogue, readPlainCatalogue } from '../catalogue/database-file.ts';
import { type BackupJob, chunkPath, type JobResult } from './jobs.ts';

/**
 * Copies the catalogue, then the chunk files that it lists; these are immutable and not removed during the job. The folder is
 * renamed last, so that a partial backup never looks complete.
 */
export function backup({ places, directory, keepBytes }: BackupJob): JobResult {
  const unfinished = `${directory}.unfinished`;
  rmSync(unfinished, { recursive: true, force: true });
  const target = { catalogue: `${unfinished}/catalogue.db`, chunks: `${unfinished}/chunks` };
  const result: JobResult = { files: [], chunks: 0, damaged: 0, bytes: 0 };
  try {
    mkdirSync(target.chunks, { recursive: true, mode: 0o700 });
    const key = keyFor(places.catalogue);
    if (key === undefined) {
      const copy = readCopy(places.catalogue);
      if (copy === undefined) throw new Error(`${places.catalogue} has no intact copy`);
      restoreCopy(target.catalogue, copy);
    } else copyFileSync(places.catalogue, target.catalogue);
    for (const { id } of (key ? readCatalogue(target.catalogue, key) : readPlainCatalogue(target.catalogue)).files) {
      const path = chunkPath(target, id);
      const { bavail, bsize } = statfsSync(unfinished);
      if (keepBytes) assertRoom(directory, bavail * bsize, statSync(chunkPath(places, id)).size, keepBytes);
      copyFileSync(chunkPath(places, id), path, constants.COPYFILE_EXCL | constants.COPYFILE_FICLONE);
      sync(path);
      result.files.push({ id, rows: 0 });
      result.bytes += statSync(path).size;
    }
    for (const path of [target.catalogue, target.chunks, unfinished]) sync(path);
    renameSync(unfinished, directory);
    sync(dirname(directory));
    return result;
  } catch (error) {
    rmSync(unfinished, { recursive: true, force: true });
    throw error;
  }
}

function sync(path: string): void {
  const file = openSync(path, 'r');
  fsyncSync(file);
  closeSync(file);
}

import { open, unlink } from 'node:fs/promises';
import { join } from 'node:path';
import { errnoOf } from '../errors/index.ts';
import { removeIfThere } from './atomic-write.ts';

/** Writes, syncs and deletes a small file in the folder. Resolves with the error if that fails. */
export async function probeDisk(directory: string): Promise<unknown> {
  const path = join(directory, 'disk-probe.tmp');
  try {
    // Remove the file and create it exclusively (`wx`), so that root does not follow a symlink made by the service's user.
    await removeIfThere(path);
    const file = await open(path, 'wx', 0o600);
    await file
      .writeFile('probe')
      .then(() => file.datasync())
      .finally(() => file.close());
    return undefined;
  } catch (error) {
    return error;
  } finally {
    await unlink(path).catch(() => {});
  }
}

/** Undefined if the folder's disk works, even if it is full or this user may not write there. */
export async function diskFailureOf(directory: string): Promise<'read-only' | 'failing' | undefined> {
  const errno = errnoOf(await probeDisk(directory));
  if (errno === 'EROFS') return 'read-only';
  return errno === 'EIO' ? 'failing' : undefined;
}

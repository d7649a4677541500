import { mkdtemp, readdir, rename, rmdir } from 'node:fs/promises';
import { join } from 'node:path';
import { lockDirectory, syncDirectory } from '../../../core/base/files/index.ts';
import { belongsToSite } from '../../../server/backup/restore/data-folder.ts';

/**
 * Moves a stopped site's files, except those in `keep`, into a new subfolder of `dataDir`: the systemd service can write nowhere else. The
 * returned `putBack` restores them, after setting aside anything written since. Both functions reject with DATA_LOCKED if the data folder
 * is in use.
 */
export async function setAside(dataDir: string, keep: readonly string[] = []) {
  const moveAll = async (from: string, to: string): Promise<void> => {
    for (const name of await readdir(from))
      if (belongsToSite(name) && !keep.includes(name)) await rename(join(from, name), join(to, name));
    await Promise.all([to, from].map((path) => syncDirectory(path)));
  };
  const swap = async (replacement?: string): Promise<string> => {
    const unlock = await lockDirectory(dataDir);
    try {
      const folder = await mkdtemp(join(dataDir, 'set-aside-'));
      await moveAll(dataDir, folder);
      if (replacement !== undefined) await moveAll(replacement, dataDir);
      return folder;
    } finally {
      await unlock();
    }
  };
  const folder = await swap();
  const putBack = async (): Promise<void> => {
    // Swap the original files back, and remove both set-aside folders. `rmdir` fails on one that still holds files, so no data is lost.
    for (const path of [await swap(folder), folder]) await rmdir(path).catch(() => {});
  };
  return { folder, putBack };
}

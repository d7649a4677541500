/*
 * A restore from the console builds the site in a subfolder of the data folder, since the systemd service can write nowhere else. Renaming
 * the subfolder to `ready` commits the restore. The next start moves the existing site's files aside, renames `ready` to `moving`, and
 * moves its contents into the data folder. So after a power cut, the data folder's files belong to the replaced site if `ready` exists, and
 * to the restored site if `moving` exists.
 */

import { existsSync } from 'node:fs';
import { mkdtemp, readdir, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { syncDirectory } from '../../../core/base/files/index.ts';
import { belongsToSite } from '../../../server/backup/restore/data-folder.ts';

export const STAGING_FOLDER = 'restore.console';

export async function commitStagedSite(dataDir: string, staged: string): Promise<void> {
  await rename(staged, join(dataDir, STAGING_FOLDER, 'ready'));
}

/**
 * If `commitStagedSite` has marked a restored site as ready, moves it into `dataDir` in place of the current site. Deletes anything else in
 * the staging folder. The caller must hold the lock on `dataDir`.
 */
export async function settleStagedSite(dataDir: string): Promise<void> {
  const staging = join(dataDir, STAGING_FOLDER);
  if (!existsSync(staging)) return;
  const [ready, moving] = [join(staging, 'ready'), join(staging, 'moving')];
  const moveAll = async (from: string, to: string): Promise<void> => {
    for (const folder of [staging, dataDir]) await syncDirectory(folder);
    for (const name of await readdir(from))
      if (belongsToSite(name) && name !== STAGING_FOLDER) await rename(join(from, name), join(to, name));
    for (const folder of [to, from]) await syncDirectory(folder);
  };
  if (existsSync(ready)) {
    await moveAll(dataDir, await mkdtemp(join(dataDir, 'set-aside-')));
    await rename(ready, moving);
  }
  if (existsSync(moving)) await moveAll(moving, dataDir);
  // Removal can fail while a child process of a killed node still writes to the staging folder. The next start tries again.
  await rm(staging, { recursive: true }).catch(() => {});
}

/*
 * A restore from the console builds the site in a subfolder, since a service can write nowhere else. Renaming it to `ready` commits
 * the restore. The next start moves the empty site aside, renames `ready` to `moving`, and moves its entries up. So after a power
 * cut, the name says which site the data folder's entries belong to.
 */
import { existsSync } from 'node:fs';
import { mkdtemp, readdir, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { syncDirectory } from '../../../core/files/index.ts';
import { RESTORE_FOLDER } from '../../../core/local-mesh/index.ts';

/** False for the entries that a data folder without a site may have. */
export const belongsToSite = (name: string): boolean =>
  name !== RESTORE_FOLDER && !/^(lost\+found$|lock-\d|set-aside-)/.test(name);

export const STAGING_FOLDER = 'restore.console';

export async function commitStagedSite(dataDir: string, staged: string): Promise<void> {
  await rename(staged, join(dataDir, STAGING_FOLDER, 'ready'));
}

/** Completes a committed restore, and discards any other. Needs the folder's lock. */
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
  // The child process of a killed node may still write there. The next start tries again.
  await rm(staging, { recursive: true }).catch(() => {});
}

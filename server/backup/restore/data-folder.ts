import { existsSync, readdirSync, statSync } from 'node:fs';
import { mkdir, rename, rm, rmdir } from 'node:fs/promises';
import { join } from 'node:path';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { lockDirectory, makePrivateDirectory, syncDirectory } from '../../../core/base/files/index.ts';
import { RESTORE_FOLDER } from '../../../core/site/local-mesh/index.ts';

/** Whether an entry of a data folder is site data, as opposed to a lock file, `lost+found`, or a restore or set-aside folder. */
export const belongsToSite = (name: string): boolean =>
  name !== RESTORE_FOLDER && !/^(lost\+found$|lock-\d|set-aside-)/.test(name);

/** Builds the data in a temporary subfolder, since `dataDir` may be a mount point. No mesh starts while that subfolder exists. */
export async function fillEmptyFolder(dataDir: string, fill: (staging: string) => Promise<void>): Promise<void> {
  assertEmpty(dataDir);
  await makePrivateDirectory(dataDir);
  const unlock = await lockDirectory(dataDir);
  const staging = join(dataDir, RESTORE_FOLDER);
  const discard = (): Promise<void> => rm(staging, { recursive: true, force: true });
  try {
    await discard();
    await mkdir(staging, 0o700);
    await fill(staging).catch(async (error: unknown) => {
      await discard();
      throw error;
    });
    for (const name of readdirSync(staging)) await rename(join(staging, name), join(dataDir, name));
    await rmdir(staging);
    await syncDirectory(dataDir);
  } finally {
    await unlock();
  }
}

function assertEmpty(dataDir: string): void {
  if (!existsSync(dataDir) || (statSync(dataDir).isDirectory() && !readdirSync(dataDir).some(belongsToSite))) return;
  throw new LatticeError(
    'REFUSED_FOR_SAFETY',
    `${dataDir} is not an empty folder. Move it aside, or choose another with --data.`,
  );
}

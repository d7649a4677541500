import { realpath, stat } from 'node:fs/promises';
import { join } from 'node:path';
import {
  type EncryptionKey,
  keyFor,
  makePrivateDirectory,
  type Owner,
  serviceOwnerOf,
} from '../../../core/base/files/index.ts';
import { READINGS_BACK } from '../../../core/operations/readings-back.ts';
import { isContext } from '../../../core/site/local-mesh/contexts.ts';
import { DRIVE_FOLDER, lacksDrive } from '../../../gateway/jobs/backups/index.ts';
import { handOver } from '../../../server/backup/snapshots/owner.ts';
import { Repository } from '../../../server/backup/snapshots/repository.ts';
import { folderTarget } from '../../../server/backup/snapshots/target.ts';
import { callSite } from '../../clients/gateway-api.ts';

/** As root, the user who runs the site, and so can read its keys already. Nobody else may get a snapshot's files. */
export async function siteUser(data: string): Promise<Owner | undefined> {
  const user = process.geteuid?.() === 0 && !isContext(data) ? await stat(join(data, 'mesh.json')) : undefined;
  return user?.uid ? user : undefined;
}

/** The files of this site's snapshots, in a folder that other sites may share. */
export async function siteFiles(data: string, folder: string, key: EncryptionKey | undefined): Promise<string[]> {
  const state = await callSite({ data }, READINGS_BACK.state).catch(() => undefined);
  const repository = await new Repository(folderTarget(folder), key).load();
  return repository.snapshots.flatMap((one) => (state?.siteIds.includes(one.siteId) ? repository.filesOf(one) : []));
}

/** Lets the site's user write its scheduled backups to a folder. A failure is ignored, since the gateway reports what is wrong. */
export async function prepareFolder(data: string, folder: string): Promise<void> {
  if (!(await lacksDrive(folder))) await makePrivateDirectory(folder, serviceOwnerOf(data)).catch(() => {});
  for (const each of [folder, join(folder, DRIVE_FOLDER)])
    await siteUser(data)
      .then(async (user) => user && handOver(await realpath(each), user, await siteFiles(data, each, keyFor(data))))
      .catch(() => {});
}

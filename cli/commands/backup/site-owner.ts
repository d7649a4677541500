import { stat } from 'node:fs/promises';
import { join } from 'node:path';
import type { EncryptionKey, Owner } from '../../../core/files/index.ts';
import { READINGS_BACK } from '../../../core/operations/readings-back.ts';
import { Repository } from '../../../server/backup/snapshots/repository.ts';
import { folderTarget } from '../../../server/backup/snapshots/target.ts';
import { isContext } from '../../clients/contexts.ts';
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

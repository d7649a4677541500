import { readdirSync, readFileSync, statSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { type EncryptionKey, makePrivateDirectory, writeFileAtomic } from '../../../core/base/files/index.ts';
import { callGateways } from '../../../core/clients/gateway-client/index.ts';
import { BACKUPS } from '../../../core/operations/backups.ts';
import { configDir } from '../../../core/site/local-mesh/contexts.ts';
import type { Endpoints } from '../../../core/site/local-mesh/index.ts';
import { readRecoveryKey } from '../../../gateway/jobs/backups/index.ts';
import { atAnyGateway } from '../../../server/backup/site-records.ts';

export const siteKeys = (endpoints: Endpoints) =>
  atAnyGateway(endpoints, (at) => callGateways(endpoints, BACKUPS.keys, { at }));

/*
 * `lattice backup` saves the recovery key in its user's configuration folder, in a file named after the key's id. So that user can restore
 * on the same machine without the sheet, while the backup alone gives no access.
 */
export const savedKeysDir = (): string => join(configDir(), 'recovery-keys');

const diskOf = (path: string): number | undefined => statSync(path, { throwIfNoEntry: false })?.dev;

/** Resolves with the key's file. Rejects if that would be on the backup's drive, unless the home or data folder is there too. */
export async function saveKey(recoveryKey: string, backupFolder: string, dataDir: string): Promise<string> {
  const folder = savedKeysDir();
  await makePrivateDirectory(folder);
  if (diskOf(folder) === diskOf(backupFolder) && ![homedir(), dataDir].map(diskOf).includes(diskOf(folder)))
    throw new Error(`${folder} is on the backup's drive`);
  const file = join(folder, readRecoveryKey(recoveryKey).id.toString('hex'));
  await writeFileAtomic(file, `${recoveryKey}\n`, 0o600);
  return file;
}

/** Skips what cannot be read, since the sheet can still be typed. */
export function savedKeys(): EncryptionKey[] {
  const orNone = <T>(read: () => T[]): T[] => {
    try {
      return read();
    } catch {
      return [];
    }
  };
  return orNone(() => readdirSync(savedKeysDir())).flatMap((name) =>
    orNone(() => [readRecoveryKey(readFileSync(join(savedKeysDir(), name), 'utf8'))]),
  );
}

import { existsSync, readdirSync, statSync } from 'node:fs';
import { mkdir, rename, rm, rmdir } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { printResult } from '../../../core/command/output.ts';
import { useEncryption } from '../../../core/encryption/index.ts';
import { LatticeError, messageOf } from '../../../core/errors/index.ts';
import {
  type EncryptionKey,
  lockDirectory,
  makePrivateDirectory,
  readKeyFile,
  syncDirectory,
} from '../../../core/files/index.ts';
import { guardSpace, RESTORE_FOLDER, readCounts } from '../../../core/local-mesh/index.ts';
import type { HubChoices } from '../../../gateway/hub/restore.ts';
import { keyToRead } from '../encryption/encryption.ts';
import { readArchive, whileRoom } from './archive.ts';
import { rebuildFolder } from './rebuild.ts';
import { Summary } from './summary.ts';

interface RestoreOptions extends HubChoices {
  keepSites?: boolean;
  data: string;
  dryRun: boolean;
  singleNode: boolean;
  json: boolean;
  encryptionKeyFile?: string;
}

/** Verifies the whole backup before it writes anything. Throws BACKUP_DAMAGED, REFUSED_FOR_SAFETY, BACKUP_FAILED. */
export async function restore(path: string, options: RestoreOptions): Promise<number> {
  const [file, dataDir] = [resolve(path), resolve(options.data)];
  // The restored folder uses the given key, or else the key that decrypted the backup.
  let key = options.encryptionKeyFile === undefined ? undefined : readKeyFile(options.encryptionKeyFile);
  const keyOf = (): EncryptionKey | undefined => (key ??= keyToRead(file));
  const summary = new Summary();
  for await (const _record of summary.track('Verifying', readArchive(file, keyOf)));
  const contents = `the site ${summary.site} as of ${summary.createdAt}, with ${summary}${summary.externalStore ? `; its readings are in ${summary.externalStore}, not in the backup` : ''}`;
  if (options.dryRun) {
    return printResult(options.json, summary, `The backup is intact. It holds ${contents}.`);
  }
  assertSitesChosen(summary, options);
  await fillFolder(dataDir, async (staging) => {
    if (key !== undefined) await useEncryption({ dataDir: staging, encryptionKeyFile: key.file });
    const records = whileRoom(readArchive(file, keyOf), await guardSpace(staging, staging));
    await rebuildFolder(staging, new Summary().track('Restoring', records), options);
  }).catch((cause: unknown) => {
    if (cause instanceof LatticeError) throw cause;
    throw new LatticeError('BACKUP_FAILED', `${dataDir} was not restored: ${messageOf(cause)}.`, { cause });
  });
  const command = (readCounts(dataDir)?.stores ?? 1) > 1 ? 'up --no-demo' : 'serve';
  const expiry = summary.retentionDays
    ? `Once started, it deletes readings older than ${summary.retentionDays} days. To keep them, first set a higher gateway.retention.readingsDays in its settings.yaml.\n`
    : '';
  const hub =
    summary.hasHub && !options.disconnectHub
      ? 'Once started, it sends its readings and deletions to its hub, unless the original still runs. For a trial copy, restore with --disconnect-hub instead.\n'
      : '';
  const text = `Restored ${contents}.\n${expiry}${hub}Automations added since the backup are gone; check that their switches are off.\nStart it with: lattice ${command} --data ${dataDir}`;
  return printResult(options.json, { ...summary, dataDir }, text);
}

/** A backup cannot know which sites were revoked after it. */
function assertSitesChosen({ hubSites = [], createdAt }: Summary, { keepSites, revokeSite }: RestoreOptions): void {
  const names = hubSites.join(', ') || 'none';
  const unknown = revokeSite?.find((name) => !hubSites.includes(name));
  if (unknown !== undefined)
    throw new LatticeError('USAGE', `${unknown} is not among the backup's connected sites: ${names}.`);
  if (hubSites.length === 0 || keepSites || revokeSite) return;
  throw new LatticeError(
    'REFUSED_FOR_SAFETY',
    `The backup lets these sites send to this hub: ${names}. Name those that were revoked or replaced since ${createdAt} with --revoke-site, or add --keep-sites if none was.`,
  );
}

/** Builds the data in a temporary subfolder, since `dataDir` may be a mount point. No mesh starts while that subfolder exists. */
async function fillFolder(dataDir: string, fill: (staging: string) => Promise<void>): Promise<void> {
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
  const isIgnored = (name: string): boolean =>
    name === RESTORE_FOLDER || name === 'lost+found' || /^lock-\d/.test(name);
  if (!existsSync(dataDir) || (statSync(dataDir).isDirectory() && readdirSync(dataDir).every(isIgnored))) return;
  throw new LatticeError(
    'REFUSED_FOR_SAFETY',
    `${dataDir} is not an empty folder. Move it aside, or choose another with --data.`,
  );
}

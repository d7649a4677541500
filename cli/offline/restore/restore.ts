import { existsSync, statSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { io } from '../../../core/base/command/io.ts';
import { bytes, count, oneLine, printResult, table } from '../../../core/base/command/output.ts';
import { shellQuote } from '../../../core/base/command/pasteable-command.ts';
import { progressOf } from '../../../core/base/command/progress.ts';
import { readPassword } from '../../../core/base/command/prompter.ts';
import { replaceLine } from '../../../core/base/command/terminal.ts';
import { useEncryption } from '../../../core/base/encryption/index.ts';
import { LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import {
  type EncryptionKey,
  findKeyNote,
  keyToRead,
  readKeyFile,
  serviceFolder,
} from '../../../core/base/files/index.ts';
import { isRemoteAddress } from '../../../core/operations/backup-remote.ts';
import type { RestoredLogins } from '../../../core/operations/recovery.ts';
import { guardSpace, readCounts } from '../../../core/site/local-mesh/index.ts';
import { isTrialFolder, TRIAL_NOTICE, trialRefusal } from '../../../core/site/trial/index.ts';
import { RESTORE_POLICIES } from '../../../gateway/features/restore.ts';
import {
  AUTOMATIC_FOLDER,
  DRIVE_FOLDER,
  type Logins,
  prefixOf,
  readRecoveryKey,
  remoteFolderOf,
} from '../../../gateway/jobs/backups/index.ts';
import { type BackupRecord, readArchive, sealKeyIdOf, whileRoom } from '../../../server/backup/archive.ts';
import { fillEmptyFolder } from '../../../server/backup/restore/data-folder.ts';
import { rebuildFolder } from '../../../server/backup/restore/rebuild.ts';
import { restoreStore } from '../../../server/backup/restore/store.ts';
import { chooseSnapshot, openRepository } from '../../../server/backup/snapshots/choose.ts';
import { bytesOf, refsOf } from '../../../server/backup/snapshots/manifest.ts';
import { type ReadOptions, SnapshotReader } from '../../../server/backup/snapshots/reader.ts';
import { keysIn, type Repository } from '../../../server/backup/snapshots/repository.ts';
import { loginsOfBackup, readRevocations, revivedLogins } from '../../../server/backup/snapshots/revocations.ts';
import { tarReader } from '../../../server/backup/snapshots/tar.ts';
import { folderTarget, type Target } from '../../../server/backup/snapshots/target.ts';
import { Summary } from '../../../server/backup/summary.ts';
import { asksForTrial, withRemote } from './prompts.ts';
import { replacingEmptySite } from './replace-site.ts';
import type { ReadingsOptions } from './restore-readings.ts';
import { savedKeys, savedKeysDir } from './saved-keys.ts';

/** The options of `lattice restore`. Feature-specific restore hooks (RESTORE_POLICIES) read further options from the same object. */
export interface RestoreOptions extends ReadOptions, ReadingsOptions {
  readings?: boolean;
  list?: boolean;
  trial?: boolean;
  recoveryKey?: boolean;
  savedKey?: boolean;
  withoutKey?: boolean;
  unencrypted?: boolean;
  unverified?: boolean;
  snapshot?: number;
  data: string;
  dryRun: boolean;
  singleNode: boolean;
  json: boolean;
  encryptionKeyFile?: string;
}

/** What the place of a backup knows of later revocations, and the recovery keys that open the backup. */
interface Later {
  known: Logins[];
  recoveryKeys: EncryptionKey[];
  /** The place may have revocations of this site that no given key opens. */
  isUnread: boolean;
  /** The folder of saved keys, if one of them opens the backup. */
  savedKeyIn: string | undefined;
}

interface Source {
  target: Target;
  /** The backup's records, still sealed. */
  records(): AsyncIterable<BackupRecord>;
  /** The site's newest snapshot, if an older one is restored. */
  newest?: SnapshotReader | undefined;
}

const LISTED_MAX = 50;

/** Restores a file or a folder of snapshots; a damaged one changes nothing. Throws BACKUP_DAMAGED, REFUSED_FOR_SAFETY, BACKUP_FAILED. */
export async function restore(path: string, options: RestoreOptions): Promise<number> {
  if (!options.readings && (options.device ?? options.from ?? options.to) !== undefined)
    throw new LatticeError('USAGE', '--device, --from and --to need --readings.');
  if (options.readings && isTrialFolder(options.data)) throw trialRefusal('accept readings');
  if (isRemoteAddress(path)) return withRemote(path, (target, key) => restoreSnapshot(target, key, options, key));
  const file = resolve(path);
  // The restored folder uses the given key, or else the key that decrypted the backup.
  let key = givenKey(options);
  const typed = options.recoveryKey ? readRecoveryKey(await readPassword('Recovery key')) : undefined;
  const keyOf = typed
    ? () => typed
    : (): EncryptionKey | undefined => (key ??= keyToRead(options.readings ? options.data : file));
  const withKey = (): Promise<number> => restore(path, { ...options, recoveryKey: true });
  const found = await findSnapshots(file, typed).catch(failed(options));
  if (found !== undefined) {
    const { target, keys } = found;
    const isPlain = keys.has(prefixOf(undefined)) && (keys.size === 1 || !keys.has(prefixOf(keyOf())));
    const readKey = isPlain ? undefined : typed && key && keys.has(prefixOf(key)) ? key : keyOf();
    return restoreSnapshot(
      target,
      readKey,
      { ...options, ...(key && { encryptionKeyFile: key.file }) },
      typed,
      withKey,
    );
  }
  if (options.list || options.readings || options.snapshot !== undefined || options.allowDamaged)
    throw new LatticeError('USAGE', `${file} is not a folder of snapshots.`);
  if (keysIn([basename(file)]).size > 0)
    throw new LatticeError('USAGE', `${file} is only a part of a snapshot. Give its folder instead.`);
  const [summary, progress] = [new Summary(), progressOf('Restoring', options)];
  let total = 0;
  const onVerified = (lines: number): void => {
    total = lines;
    replaceLine(io().stderr, `Verifying: ${count(summary.readings)} readings`);
  };
  const source = { target: folderTarget(dirname(file)), records: () => readArchive(file, keyOf) };
  const later = await laterIn(source, key ?? keyToRead(file), typed, options);
  const read = () => readArchive(file, keyOf, later.recoveryKeys);
  for await (const _record of summary.track(read(), onVerified))
    if ((options.unverified && summary.readings > 0) || (summary.needsKey && lacksKey(options))) break;
  if (asksForKey(summary, options)) return withKey();
  return restoreSite(summary, key, later, options, read, async (staging) => {
    const records = whileRoom(read(), await guardSpace(staging, staging));
    const tracked = new Summary().track(records, (lines) => progress(lines, total));
    await rebuildFolder(staging, restoreStore(join(staging, 'store'), tracked), options, later.known);
  });
}

/** A newer recovery key also opens older backups, since the revocations and the newest snapshot name the keys before it. */
async function laterIn(
  { target, records, newest }: Source,
  key: EncryptionKey | undefined,
  typed: EncryptionKey | undefined,
  { savedKey, withoutKey }: RestoreOptions,
): Promise<Later> {
  // A typed key stands alone, so that a restore with it also tests the sheet.
  const saved = savedKey && !typed && !withoutKey ? savedKeys() : [];
  const given = typed ? [typed] : saved;
  const { known, isUnread } = await readRevocations(target, [key, ...given]);
  const keysOf = () => [...given, ...known.flatMap((each) => each.recoveryKeys.map(readRecoveryKey))];
  // A damaged newest snapshot may be the reason for restoring an older one.
  if (newest) known.push(...(await loginsOfBackup(newest.records(keysOf())).catch(() => [])));
  const [recoveryKeys, keyId] = [keysOf(), saved.length > 0 && (await sealKeyIdOf(records()))];
  const isUsed = recoveryKeys.some(({ id }) => id.toString('hex') === keyId);
  return { known, recoveryKeys, isUnread, savedKeyIn: isUsed ? savedKeysDir() : undefined };
}

const lacksKey = ({ dryRun, withoutKey }: RestoreOptions): boolean => !dryRun && !withoutKey;

/** Whether to ask for the recovery key at the terminal. Throws if the backup needs one that was not given. */
function asksForKey({ needsKey }: Summary, options: RestoreOptions, unsealed?: number): boolean {
  const older = unsealed ? `, and --snapshot ${unsealed} an older state of the whole site` : '';
  const remedy = `Add --recovery-key, and give a key on your newest recovery sheet. If it is lost, --without-key restores the readings${older}.`;
  if (needsKey && options.recoveryKey)
    throw new LatticeError('ENCRYPTION_KEY_WRONG', 'The backup has another recovery key.', { remedy });
  if (!needsKey || !lacksKey(options)) return false;
  if (io().stdin.isTTY) return true;
  throw new LatticeError('ENCRYPTION_KEY_MISSING', "The backup's settings and secrets need the recovery key.", {
    remedy,
  });
}

/**
 * Finds the snapshots in a download or a folder, or if that has none, in the subfolder that scheduled backups create on a drive or server.
 * Undefined for any other file.
 */
async function findSnapshots(
  folder: string,
  key?: EncryptionKey,
): Promise<{ target: Target; keys: Set<string> } | undefined> {
  const target = isFolder(folder) ? folderTarget(folder) : await tarReader(folder);
  if (target === undefined) return undefined;
  const keys = keysIn((await target.list()).keys());
  for (const name of [
    ...(key ? [remoteFolderOf(key)] : []),
    DRIVE_FOLDER,
    basename(AUTOMATIC_FOLDER),
    AUTOMATIC_FOLDER,
  ]) {
    const below = join(folder, name);
    if (!isFolder(below)) continue;
    if (keys.size === 0) return findSnapshots(below);
    io().stderr.write(`Warning: ${below} may hold newer snapshots.\n`);
  }
  return { target, keys };
}

/** `key` only opens the snapshot; the restored folder is encrypted with `encryptionKeyFile`, if given. */
export async function restoreSnapshot(
  target: Target,
  key: EncryptionKey | undefined,
  options: RestoreOptions,
  typed?: EncryptionKey,
  withKey?: () => Promise<number>,
): Promise<number> {
  const repository = await openRepository(target, key).catch(failed(options));
  if (options.list) return listSnapshots(repository, options.json);
  if (options.readings) return (await import('./restore-readings.ts')).restoreReadings(repository, options);
  const manifest = chooseSnapshot(repository, options.snapshot);
  const [reader, summary] = [new SnapshotReader(repository, manifest, options), new Summary()];
  try {
    const newest = repository.snapshots.find(({ siteId }) => siteId === manifest.siteId) as typeof manifest;
    const source = {
      target,
      records: () => reader.storedRecords(),
      newest: newest === manifest ? undefined : new SnapshotReader(repository, newest, {}),
    };
    const later = await laterIn(source, key, typed, options);
    const read = () => reader.records(later.recoveryKeys);
    for await (const _record of summary.track(read()));
    const unsealed = repository.snapshots.find(({ siteId, isSealed }) => siteId === manifest.siteId && !isSealed);
    if (withKey && asksForKey(summary, options, unsealed?.number)) return await withKey();
    summary.addSnapshot(manifest);
    summary.missing = reader.missing;
    if (repository.newerFolders.length > 0) summary.newerFolders = repository.newerFolders;
    summary.wasEncrypted = manifest.wasEncrypted;
    if (options.dryRun && !options.unverified) await reader.verifyStores();
    return await restoreSite(summary, givenKey(options), later, options, read, async (staging) => {
      await guardSpace(staging, staging, bytesOf(refsOf(manifest)));
      await reader.restoreStore(join(staging, 'store'));
      await rebuildFolder(staging, read(), options, later.known);
    });
  } catch (error) {
    replaceLine(io().stderr);
    return failed(options)(error);
  }
}

function listSnapshots(repository: Repository, json: boolean): number {
  const snapshots = repository.snapshots.map((one) => ({
    snapshot: one.number,
    site: one.site,
    host: one.host,
    createdAt: new Date(one.createdMs).toISOString(),
    bytes: bytesOf(refsOf(one)),
    state: repository.stateOf(one),
  }));
  const rows = snapshots.map((one) => Object.values({ ...one, bytes: bytes(one.bytes) }).map(String));
  const detailed = repository.snapshots.map(({ siteId, readings }, at) => ({ ...snapshots[at], siteId, readings }));
  return printResult(
    json,
    { snapshots: detailed },
    table(['SNAPSHOT', 'SITE', 'HOST', 'TAKEN', 'SIZE', 'STATE'], rows),
  );
}

const isFolder = (path: string): boolean => existsSync(path) && statSync(path).isDirectory();

const givenKey = ({ encryptionKeyFile: file }: RestoreOptions) => (file === undefined ? undefined : readKeyFile(file));

const failed =
  ({ data }: RestoreOptions) =>
  (cause: unknown): never => {
    if (cause instanceof LatticeError) throw cause;
    throw new LatticeError('BACKUP_FAILED', `${resolve(data)} was not restored: ${messageOf(cause)}.`, { cause });
  };

async function restoreSite(
  summary: Summary,
  key: EncryptionKey | undefined,
  later: Later,
  options: RestoreOptions,
  read: () => AsyncIterable<BackupRecord>,
  fill: (staging: string) => Promise<void>,
): Promise<number> {
  const dataDir = resolve(options.data);
  const print = (result: object, text: string): number => {
    replaceLine(io().stderr);
    for (const what of summary.missing ?? []) io().stderr.write(`Warning: the backup lacks ${what}.\n`);
    const { savedKeyIn } = later;
    const note = savedKeyIn
      ? `Used the recovery key that is saved in ${savedKeyIn}; elsewhere, you need the sheet.\n`
      : '';
    return printResult(options.json, { ...result, savedKeyIn }, note + text);
  };
  const contents = `the site ${summary.site} as of ${summary.createdAt}, with ${summary}${summary.externalStore ? `; its readings are in ${summary.externalStore}, not in the backup` : ''}`;
  const logins = summary.needsKey ? undefined : await revivedLogins(read(), later.known, options);
  const needsKeyFile = (summary.wasEncrypted && !key && !options.unencrypted && !findKeyNote(dataDir)) || undefined;
  if (options.dryRun) {
    const state = summary.missing?.length ? 'incomplete' : 'intact';
    return print({ ...summary, logins, needsKeyFile }, `The backup is ${state}. It holds ${contents}.`);
  }
  if (needsKeyFile)
    throw new LatticeError('REFUSED_FOR_SAFETY', 'The original data folder was encrypted.', {
      remedy: 'Name a key for the restored one with --encryption-key-file, or add --unencrypted.',
    });
  // Changes `options` in place, since `fill` reads them too.
  if (options.trial ?? (await asksForTrial(options.json)))
    Object.assign(options, { trial: true, singleNode: true, disconnectHub: true });
  const advice = options.trial
    ? [TRIAL_NOTICE]
    : RESTORE_POLICIES.flatMap((policy) => policy.review?.(summary, options) ?? []);
  if (!options.trial) advice.push(...loginLines(logins, later));
  await fillFolder(dataDir, async (staging) => {
    if (key !== undefined) await useEncryption({ dataDir: staging, encryptionKeyFile: key.file });
    await fill(staging);
  }).catch(failed(options));
  const command = (readCounts(dataDir)?.stores ?? 1) > 1 ? 'up --no-demo' : 'serve';
  // Leaves the default ports to the real site, which may run on this machine.
  const ports = options.trial && dataDir !== serviceFolder() ? ' --port-base 20000' : '';
  const expiry = summary.retentionDays
    ? `Once started, it deletes readings older than ${summary.retentionDays} days. To keep them, first set a higher gateway.retention.readingsDays in its settings.yaml.\n`
    : '';
  const text = `Restored ${summary.needsKey ? `the readings of ${summary.site} as of ${summary.createdAt}` : contents}.\n${expiry}${advice.join('\n')}\nStart it with: lattice ${command} --data ${shellQuote(dataDir)}${ports}`;
  return print({ ...summary, logins, dataDir, ...(options.trial && { isTrial: true }) }, text);
}

function loginLines(logins: RestoredLogins | undefined, { isUnread }: Later): string[] {
  if (!logins)
    return ['It is a new site, with new passwords. Add each device under its old name to continue its history.'];
  const { knownUntil, users, devices, others } = logins;
  const line = (title: string, names: string[]): string[] => {
    const more = names.length > LISTED_MAX ? ` and ${count(names.length - LISTED_MAX)} more (see --json)` : '';
    return names.length > 0 ? [`  ${title}: ${oneLine(names.slice(0, LISTED_MAX).join(', '), Infinity)}${more}`] : [];
  };
  return [
    `What was revoked until ${knownUntil} stays revoked. These logins work again; revoke any that you removed or changed after that:`,
    ...[line('Users', users), line('Devices', devices), line('Others', others)].flat(),
    ...(isUnread
      ? ["The backup's folder has revocations that need a newer key. To apply them, restore again with --recovery-key."]
      : []),
  ];
}

const fillFolder: typeof fillEmptyFolder = (dataDir, fill) =>
  replacingEmptySite(dataDir, () => fillEmptyFolder(dataDir, fill));

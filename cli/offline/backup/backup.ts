import { existsSync, statSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { io } from '../../../core/base/command/io.ts';
import { bytes } from '../../../core/base/command/output.ts';
import { progressOf } from '../../../core/base/command/progress.ts';
import { EXIT, LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import { findKeyNote } from '../../../core/base/files/index.ts';
import { type Endpoints, guardSpace, loadEndpoints } from '../../../core/site/local-mesh/index.ts';
import { archiveOf, type BackupRecord, sealed, whileRoom, writeArchive } from '../../../server/backup/archive.ts';
import { betweenEdits } from '../../../server/backup/between-edits.ts';
import { externalStoreOf, fileRecords } from '../../../server/backup/site-records.ts';
import { Summary } from '../../../server/backup/summary.ts';
import { type StoreRemote, withStores } from '../store/remote.ts';
import { adviceFor, type KeyOptions, keyFacts, type Protection, protectionOf, reportBackup } from './keys.ts';

interface BackupOptions extends KeyOptions {
  json: boolean;
  force: boolean;
  progress?: boolean;
}

type Save = (records: AsyncIterable<BackupRecord>) => Promise<void>;

/** From this many lines of points on, the command recommends a snapshot, since a backup file takes minutes on a Raspberry Pi. */
const LARGE_SITE_LINES = 5_000_000;

/** Exit code 1 when the backup is usable but incomplete. */
export async function backup(path: string, options: BackupOptions): Promise<number> {
  const file = resolve(path);
  const existing = statSync(file, { throwIfNoEntry: false });
  if (path === '-' || existing?.isFile() === false || !existsSync(dirname(file))) {
    throw new LatticeError('USAGE', `Cannot write a backup to ${path}: name a file in an existing folder.`);
  }
  if (existing !== undefined && !options.force)
    throw new LatticeError('REFUSED_FOR_SAFETY', `${file} exists; add --force to replace it.`);
  const endpoints = loadEndpoints(resolve(options.data));
  const guard = await guardSpace(options.data, dirname(file));
  const protection = await protectionOf(options, endpoints, dirname(file));
  const { key, sealKey } = protection;
  const save: Save = (records) =>
    writeArchive(file, whileRoom(sealed(records, sealKey), guard), key).catch((cause: unknown) => {
      if (cause instanceof LatticeError) throw cause;
      throw new LatticeError('BACKUP_FAILED', `${file} was not written: ${messageOf(cause)}.`, { cause });
    });
  const { summary, missing } = await betweenEdits(endpoints, (...attempt) =>
    exportSite(endpoints, { ...options, ...protection }, save, ...attempt),
  );
  await reportBackup(endpoints, options.data, protection, dirname(file));
  const { size } = statSync(file);
  const text = `Backed up the site ${summary.site} to ${file} (${bytes(size)}): ${summary}.\n${adviceFor('file', endpoints, protection)}`;
  io().stdout.write(
    `${options.json ? JSON.stringify({ file, bytes: size, ...keyFacts(protection), ...summary, missing: [...missing] }) : text}\n`,
  );
  return missing.size === 0 ? EXIT.ok : EXIT.failed;
}

/** For a download in the `file` format, which the gateway encrypts. An incomplete backup gives only a warning. */
export async function backupToStdout(options: BackupOptions): Promise<number> {
  const endpoints = loadEndpoints(resolve(options.data));
  const save: Save = (records) => pipeline(archiveOf(records), io().stdout, { end: false });
  const isEncrypted = findKeyNote(resolve(options.data)) !== undefined;
  await betweenEdits(
    endpoints,
    (...attempt) => exportSite(endpoints, { ...options, isEncrypted }, save, ...attempt),
    1,
  );
  return EXIT.ok;
}

async function exportSite(
  endpoints: Endpoints,
  options: BackupOptions & Protection,
  save: Save,
  missing: Set<string>,
  verify: () => Promise<void>,
) {
  const summary = new Summary();
  const wasEncrypted = options.isEncrypted || undefined;
  const write = async (stores: readonly StoreRemote[]): Promise<void> => {
    const [[store], total, progress] = [stores, await linesIn(stores), progressOf('Backing up', options)];
    if (total >= LARGE_SITE_LINES && !options.json)
      io().stderr.write('On a site this large, `lattice backup --snapshot FOLDER` is much faster and smaller.\n');
    const records = fileRecords(endpoints, { store, wasEncrypted, missing, verify });
    await save(summary.track(records, (lines) => progress(lines, total)));
  };
  await (externalStoreOf(endpoints) ? write([]) : withStores(resolve(options.data), 'backup', write));
  for (const what of missing) io().stderr.write(`Warning: the backup lacks ${what}.\n`);
  return { summary, missing };
}

/** Estimates how many lines of points the stores will export. A store counts as 0 if it is offline or does not report its size. */
async function linesIn(stores: readonly StoreRemote[]): Promise<number> {
  const sizes = stores.map((store) => (store.isOffline ? {} : store.ask('GET', '/store/size').catch(() => ({}))));
  return (await Promise.all(sizes)).reduce<number>((sum, size) => sum + (Object(size).exportLines ?? 0), 0);
}

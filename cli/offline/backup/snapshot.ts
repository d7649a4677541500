import { existsSync, readdirSync, statSync } from 'node:fs';
import { realpath } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { text } from 'node:stream/consumers';
import { promisify } from 'node:util';
import { io } from '../../../core/base/command/io.ts';
import { bytes, count, printResult } from '../../../core/base/command/output.ts';
import { replaceLine } from '../../../core/base/command/terminal.ts';
import { EXIT, LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import { type EncryptionKey, findKeyNote, makePrivateDirectory } from '../../../core/base/files/index.ts';
import { callGateways } from '../../../core/clients/gateway-client/index.ts';
import { isRemoteAddress } from '../../../core/operations/backup-remote.ts';
import { BACKUPS } from '../../../core/operations/backups.ts';
import { isContext } from '../../../core/site/local-mesh/contexts.ts';
import { guardSpace, loadEndpoints } from '../../../core/site/local-mesh/index.ts';
import { isTrialFolder, trialRefusal } from '../../../core/site/trial/index.ts';
import {
  AUTOMATIC_FOLDER,
  automaticBytesMax,
  DRIVE_FOLDER,
  guardDrive,
  isUnmounted,
  lacksDrive,
  prefixOf,
  readRecoveryKey,
  whyUnwritable,
} from '../../../gateway/jobs/backups/index.ts';
import { atAnyGateway, externalStoreOf } from '../../../server/backup/site-records.ts';
import { bytesOf, refsOf } from '../../../server/backup/snapshots/manifest.ts';
import { handOver } from '../../../server/backup/snapshots/owner.ts';
import type { RunOptions } from '../../../server/backup/snapshots/run.ts';
import { snapshotSite } from '../../../server/backup/snapshots/take.ts';
import { tarWriter } from '../../../server/backup/snapshots/tar.ts';
import { folderTarget, type Target } from '../../../server/backup/snapshots/target.ts';
import { eachStore } from '../../clients/store-damage.ts';
import { withRemote } from '../restore/prompts.ts';
import { siteKeys } from '../restore/saved-keys.ts';
import { type StoreRemote, withStores } from '../store/remote.ts';
import {
  adviceFor,
  type KeyOptions,
  keyFacts,
  keyToWrite,
  type Protection,
  protectionOf,
  reportBackup,
} from './keys.ts';
import { siteFiles, siteUser } from './site-owner.ts';

export interface SnapshotOptions extends RunOptions, Protection {
  /** Absent for a server. */
  folder?: string;
  data: string;
  json: boolean;
  force?: boolean;
}

/** The minimum of old data that each backup rereads from a remote to verify it. It is small because providers charge for downloads. */
const REMOTE_REREAD_BYTES_MIN = 8 * 1024 * 1024;

export function snapshotTo(path: string, options: SnapshotOptions & KeyOptions): Promise<number> {
  // Even a failed run would prune the real site's snapshots.
  if (isTrialFolder(options.data)) throw trialRefusal('make backups');
  if (!isRemoteAddress(path)) return snapshotToFolder(path, options);
  if (options.unencrypted || options.encryptionKeyFile)
    throw new LatticeError('USAGE', "A remote's snapshots are always encrypted with the recovery key.");
  return withRemote(path, async (target, key) =>
    takeSnapshot(target, key, {
      ...options,
      ...(await linkToSite(options, target.title, key)),
      isEncrypted: isContext(options.data) && (await siteKeys(loadEndpoints(resolve(options.data)))).isEncrypted,
      rereadBytesMin: REMOTE_REREAD_BYTES_MIN,
    }),
  );
}

async function snapshotToFolder(path: string, options: SnapshotOptions & KeyOptions): Promise<number> {
  const folder = resolve(path);
  const refuse = (reason: string): never => {
    throw new LatticeError('USAGE', `Cannot write snapshots to ${path}: ${reason}.`);
  };
  const isNew = !existsSync(folder);
  const reason = await whyUnwritable(isNew ? dirname(folder) : folder);
  if (reason !== undefined) refuse(reason);
  if (!options.force && (await (isNew || readdirSync(folder).length === 0 ? lacksDrive : isUnmounted)(folder)))
    refuse('its drive is not mounted; to use the disk below, add --force');
  const endpoints = loadEndpoints(resolve(options.data));
  // The automatic snapshots lie beside the site's secrets, so a key that the owner may never have seen would protect nothing.
  const isAutomatic = folder === resolve(options.data, AUTOMATIC_FOLDER);
  const protection = isAutomatic
    ? { key: keyToWrite(options) }
    : await protectionOf(options, endpoints, isNew ? dirname(folder) : folder);
  const [{ key }, bytesMax] = [protection, isAutomatic ? await automaticBytesMax(resolve(options.data)) : undefined];
  const user = await siteUser(options.data);
  const userOf = (path: string) => (statSync(path).uid === user?.uid ? user : undefined);
  await makePrivateDirectory(folder, userOf(dirname(folder))).catch(failed(folder));
  const real = await realpath(folder);
  const link = await linkToSite(options, real, key);
  const owner = link.scheduledKeep ? user : userOf(folder);
  if (owner) await handOver(real, owner, await siteFiles(options.data, real, key).catch(failed(folder)));
  const assertDrive = await guardDrive(folder);
  // Check the drive and its free space before each write instead of up front, so that a backup to a full disk can still prune snapshots.
  const guard = async (size: number) => {
    await assertDrive();
    await guardSpace(options.data, folder, size);
  };
  return takeSnapshot(folderTarget(folder, { guard, owner }), key, {
    ...options,
    ...link,
    ...protection,
    bytesMax,
    folder,
  });
}

/** Connects a run to the site's schedule and inventory. `place` is a real path or a server's address. */
async function linkToSite(
  { data }: SnapshotOptions,
  place: string,
  key: EncryptionKey | undefined,
): Promise<RunOptions> {
  const endpoints = loadEndpoints(resolve(data));
  const { backups, kind, remote } = await callGateways(endpoints, BACKUPS.get);
  const isLocal = !isContext(data) && endpoints.gateways.some(({ id, pid }) => id === backups?.gateway && pid !== 0);
  const isHere = backups && kind === 'snapshots' && (remote || isLocal);
  const folder = isHere && (await realpath(backups.folder).catch(() => backups.folder));
  const isScheduled = !!folder && [folder, join(folder, DRIVE_FOLDER)].includes(place);
  return {
    scheduledKeep: isScheduled ? backups?.keep : undefined,
    async report(run) {
      const body = { ...run, place, key: prefixOf(key), isScheduled };
      return (await atAnyGateway(endpoints, (at) => callGateways(endpoints, BACKUPS.report, { at, body }))).known;
    },
  };
}

/** For the console's download. Standard input has the recovery key. An incomplete snapshot gives only a warning. */
export async function snapshotToStdout(options: SnapshotOptions): Promise<number> {
  const { stdin, stdout } = io();
  const target = tarWriter('the download', promisify<Buffer, void>(stdout.write.bind(stdout)));
  await writeSnapshot(target, readRecoveryKey(await text(stdin)), options, 1);
  await target.close();
  return EXIT.ok;
}

async function writeSnapshot(
  target: Target,
  key: EncryptionKey | undefined,
  options: SnapshotOptions,
  attempts?: number,
) {
  const dataDir = resolve(options.data);
  const endpoints = loadEndpoints(dataDir);
  const isEncrypted = options.isEncrypted || (key && findKeyNote(dataDir) && true);
  const run = (stores: readonly StoreRemote[]) =>
    snapshotSite({ dataDir, endpoints, isEncrypted, stores }, target, key, options, attempts);
  const { manifest, summary, ...outcome } = await (externalStoreOf(endpoints)
    ? run([])
    : withStores(dataDir, 'backup', run)
  )
    .catch(failed(target.title))
    .finally(() => replaceLine(io().stderr));
  summary.addSnapshot(manifest);
  for (const warning of [...manifest.missing.map((what) => `the backup lacks ${what}`), ...outcome.warnings])
    io().stderr.write(`Warning: ${warning}.\n`);
  return { manifest, summary, endpoints, outcome };
}

/** Prints the result. Exit code 1 when the snapshot is usable but incomplete. */
export async function takeSnapshot(
  target: Target,
  key: EncryptionKey | undefined,
  options: SnapshotOptions,
): Promise<number> {
  const { manifest, summary, endpoints, outcome } = await writeSnapshot(target, key, options);
  await reportBackup(endpoints, options.data, options, options.folder);
  // A store names this destination if it loses readings later.
  const path = `/store/snapshot/saved?target=${encodeURIComponent(target.title)}`;
  await eachStore(endpoints, 5_000, (http) => http.send({ method: 'POST', path }).catch(() => {}));
  if ((await callGateways(endpoints, BACKUPS.get).catch(() => undefined))?.hasDamage)
    io().stderr.write('Warning: earlier snapshots are damaged or gone; see `lattice backups`.\n');
  const size = bytesOf(refsOf(manifest));
  const { addedBytes, rereadBytes, replaced, removed } = outcome;
  const { retention, held = [] } = manifest;
  const lines = [
    `Backed up the site ${summary.site} to ${target.title} as snapshot ${manifest.number} (${bytes(size)}, ${bytes(addedBytes)} written): ${summary}.`,
    rereadBytes > 0 &&
      `Checked ${bytes(rereadBytes)} of earlier files${replaced ? `, and replaced ${count(replaced)} damaged` : ''}.`,
    removed > 0 && `Removed ${count(removed)} old ${removed === 1 ? 'snapshot' : 'snapshots'}.`,
    ...held.map(
      (one) =>
        `Snapshot ${one} is held, since it may have readings that the site has lost. To end that, add --release ${one}.`,
    ),
    adviceFor('snapshot', endpoints, { ...options, key }),
  ];
  const result = { target: target.title, bytes: size, ...outcome, ...keyFacts({ ...options, key }), ...summary };
  printResult(
    options.json,
    { ...result, ...retention, held, missing: manifest.missing },
    lines.filter(Boolean).join('\n'),
  );
  return manifest.missing.length === 0 ? EXIT.ok : EXIT.failed;
}

const failed =
  (title: string) =>
  (cause: unknown): never => {
    if (cause instanceof LatticeError) throw cause;
    throw new LatticeError('BACKUP_FAILED', `No snapshot was written to ${title}: ${messageOf(cause)}.`, { cause });
  };

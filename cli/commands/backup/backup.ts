import { existsSync, statSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { splitLines } from '../../../core/bytes/index.ts';
import { io } from '../../../core/command/io.ts';
import { bytes } from '../../../core/command/output.ts';
import { codeOf, EXIT, LatticeError, messageOf } from '../../../core/errors/index.ts';
import { keyFor, readKeyFile } from '../../../core/files/index.ts';
import { openAtGateways } from '../../../core/gateway-client/index.ts';
import { type Endpoints, guardSpace, loadEndpoints, storeTitle } from '../../../core/local-mesh/index.ts';
import { outputOf } from '../../../core/store-client/index.ts';
import { systemClock } from '../../../core/time/index.ts';
import { snapshotRecordSchema } from '../../../gateway/admin/index.ts';
import { ADMIN } from '../../../gateway/admin/operations.ts';
import { engineAdvice } from '../../clients/external-store.ts';
import { type StoreRemote, withStores } from '../store/remote.ts';
import { type BackupRecord, whileRoom, writeArchive } from './archive.ts';
import { awaitQueuedReadings, exportStore, statusesOf } from './readings.ts';
import { Summary } from './summary.ts';

interface BackupOptions {
  data: string;
  json: boolean;
  force: boolean;
  encryptionKeyFile?: string;
  unencrypted?: boolean;
}

/** Exit code 1 when the backup is usable but incomplete. */
export async function backup(path: string, options: BackupOptions): Promise<number> {
  const file = resolve(path);
  const existing = statSync(file, { throwIfNoEntry: false });
  if (path === '-' || existing?.isFile() === false || !existsSync(dirname(file))) {
    throw new LatticeError('USAGE', `Cannot write a backup to ${path}: name a file in an existing folder.`);
  }
  if (existing !== undefined && !options.force)
    throw new LatticeError('REFUSED_FOR_SAFETY', `${file} exists; add --force to replace it.`);
  const given = options.encryptionKeyFile === undefined ? undefined : readKeyFile(options.encryptionKeyFile);
  const endpoints = loadEndpoints(resolve(options.data));
  const guard = await guardSpace(options.data, dirname(file));
  const key = options.unencrypted ? undefined : (given ?? keyFor(options.data));
  const external = outputOf(endpoints.store).isEmbedded ? undefined : endpoints.store;
  const missing = new Set(external ? [] : await awaitQueuedReadings(() => statusesOf(endpoints), systemClock));
  const summary = new Summary();
  const write = async (store?: StoreRemote): Promise<void> => {
    async function* records(): AsyncGenerator<BackupRecord> {
      yield {
        type: 'site',
        site: endpoints.site,
        createdAt: new Date(systemClock.wallMs()).toISOString(),
        hasNodes: endpoints.nodes !== undefined,
        ...(external && { externalStore: storeTitle(external) }),
      };
      for await (const line of splitLines(await openSnapshot(endpoints))) {
        const record = snapshotRecordSchema.parse(JSON.parse(line));
        if (record.type === 'chunk' && record.data === undefined)
          missing.add(`parts of the artifact ${record.artifact}`);
        yield record;
      }
      if (store !== undefined) yield* exportStore(endpoints, store);
    }
    await writeArchive(file, summary.track('Backing up', whileRoom(records(), guard)), key).catch((cause: unknown) => {
      if (cause instanceof LatticeError) throw cause;
      throw new LatticeError('BACKUP_FAILED', `${file} was not written: ${messageOf(cause)}.`, { cause });
    });
  };
  await (external ? write() : withStores(resolve(options.data), 'backup', ([store]) => write(store)));
  const { size } = statSync(file);
  for (const what of missing) io().stderr.write(`Warning: the backup lacks ${what}.\n`);
  const advice =
    key === undefined
      ? 'The file is not encrypted and holds the site key; keep it private.'
      : `The file is encrypted; restoring it needs the key in ${key.file}.`;
  const readings = external
    ? `It has no readings: back up ${storeTitle(external)} too. ${engineAdvice(external, 'backup')}\n`
    : '';
  const text = `Backed up the site ${summary.site} to ${file} (${bytes(size)}): ${summary}.\n${readings}${advice}`;
  io().stdout.write(
    `${options.json ? JSON.stringify({ file, bytes: size, encrypted: key !== undefined, ...summary, missing: [...missing] }) : text}\n`,
  );
  return missing.size === 0 ? EXIT.ok : EXIT.failed;
}

/** Streams a snapshot from the first gateway that can take one. */
async function openSnapshot(endpoints: Endpoints): Promise<AsyncIterable<Uint8Array>> {
  const errors: unknown[] = [];
  for (const at of endpoints.gateways) {
    try {
      return (await openAtGateways(endpoints, ADMIN.snapshot, { at })).body as AsyncIterable<Uint8Array>;
    } catch (error) {
      errors.push(error);
    }
  }
  throw errors.find((error) => codeOf(error) !== 'UNREACHABLE') ?? errors[0];
}

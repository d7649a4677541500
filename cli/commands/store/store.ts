import { join, resolve } from 'node:path';
import { io } from '../../../core/base/command/io.ts';
import { bytes, count, printResult } from '../../../core/base/command/output.ts';
import { EXIT, errnoOf } from '../../../core/base/errors/index.ts';
import { makePrivateDirectory } from '../../../core/base/files/index.ts';
import { storeDamageSchema } from '../../../core/clients/store-client/index.ts';
import { isContext } from '../../../core/site/local-mesh/contexts.ts';
import { keepBytesOf } from '../../../core/site/local-mesh/index.ts';
import { type StoreRemote, type Stores, withStores } from '../../offline/store/remote.ts';
import { openSink } from '../data/sink.ts';

export interface StoreOptions {
  data: string;
  json: boolean;
}

interface Maintenance {
  files: number;
  chunks: number;
  damaged: number;
  points: number;
  bytes: number;
}

export function storeCompact({ data, json }: StoreOptions): Promise<number> {
  return withStores(resolve(data), 'compact', async (stores) => {
    const { isPartial, ...done } = await onlineMaintenance(stores, '/store/compact');
    printResult(json, done, `${count(done.points)} points in ${filesText(done)}, ${bytes(done.bytes)}.`);
    return isPartial ? EXIT.unreachable : EXIT.ok;
  });
}

/** Exit code 1 when something is damaged. */
export function storeCheck({ data, json }: StoreOptions): Promise<number> {
  return withStores(resolve(data), 'check', async (stores) => {
    const { isPartial, ...found } = await onlineMaintenance(stores, '/store/check');
    const verdict =
      found.damaged === 0 ? 'nothing is damaged' : `${count(found.damaged)} chunks or log records are DAMAGED`;
    printResult(json, found, `${count(found.points)} points in ${filesText(found)}: ${verdict}.`);
    if (found.damaged > 0) {
      for (const problem of await storeProblems(stores)) io().stderr.write(`${problem}\n`);
      return EXIT.failed;
    }
    return isPartial ? EXIT.unreachable : EXIT.ok;
  });
}

async function storeProblems(stores: Stores): Promise<string[]> {
  const online = stores.filter(({ isOffline }) => !isOffline);
  const answers = await Promise.all(online.map((store) => store.ask('GET', '/store/damage')));
  return answers.flatMap((answer) => storeDamageSchema.parse(answer).problems);
}

export function storeBackup({ data, json }: StoreOptions, folder: string): Promise<number> {
  return withStores(resolve(data), 'backup', async (stores) => {
    const directory = resolve(folder);
    // With several stores, each gets its own subfolder.
    const isOne = stores.length === 1;
    if (!isOne && !isContext(data)) await makePrivateDirectory(directory);
    const done = await maintenance(stores, '/store/backup', ({ id }) => ({
      dir: isOne ? directory : join(directory, id),
      keepBytes: String(keepBytesOf(data)),
    }));
    const what = isOne ? 'the store' : `${stores.length} stores`;
    return printResult(
      json,
      { ...done, directory },
      `Backed up ${what} to ${directory}: ${filesText(done)}, ${bytes(done.bytes)}.`,
    );
  });
}

export function storeExport({ data, db }: { data: string; db?: string }, file?: string): Promise<number> {
  return withStores(resolve(data), 'export', async (stores) => {
    const [store] = stores;
    const sink = await openSink(file, data);
    try {
      for await (const piece of await store.open('GET', '/store/export', { db: db ?? store.database }))
        await sink.write(piece);
      await sink.commit();
    } catch (error) {
      await sink.abandon('');
      if (errnoOf(sink.fault) !== 'EPIPE') throw error;
    }
    for (const problem of await storeProblems(stores))
      io().stderr.write(`Warning: the export may be incomplete. ${problem}\n`);
    return EXIT.ok;
  });
}

/** Skips the stores that are offline, with a warning. */
async function onlineMaintenance(stores: Stores, path: string): Promise<Maintenance & { isPartial: boolean }> {
  const offline = stores.filter(({ isOffline }) => isOffline);
  for (const { id, url } of offline)
    io().stderr.write(`STORE_UNREACHABLE: ${id} is unreachable at ${url} and was skipped.\n`);
  return {
    ...(await maintenance(
      stores.filter(({ isOffline }) => !isOffline),
      path,
    )),
    isPartial: offline.length > 0,
  };
}

async function maintenance(
  stores: readonly StoreRemote[],
  path: string,
  parametersOf: (store: StoreRemote) => Record<string, string> = () => ({}),
): Promise<Maintenance> {
  const all: Maintenance = { files: 0, chunks: 0, damaged: 0, points: 0, bytes: 0 };
  for (const store of stores) {
    const done = (await store.ask('POST', path, parametersOf(store))) as Maintenance;
    for (const key of Object.keys(all) as (keyof Maintenance)[]) all[key] += done[key];
  }
  return all;
}

function filesText({ files }: Maintenance): string {
  return files === 1 ? 'one file' : `${count(files)} files`;
}

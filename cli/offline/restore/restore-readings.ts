import { rm } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { text } from 'node:stream/consumers';
import { count, printResult, table } from '../../../core/base/command/output.ts';
import { EXIT, LatticeError } from '../../../core/base/errors/index.ts';
import { lockDirectory, makePrivateDirectory } from '../../../core/base/files/index.ts';
import { systemClock } from '../../../core/base/time/index.ts';
import { timeRangeOf } from '../../../core/history/index.ts';
import { printWarning } from '../../../core/inputs/data-files/index.ts';
import { EDITS } from '../../../core/operations/edits.ts';
import { READINGS_BACK, type ReadingsBack } from '../../../core/operations/readings-back.ts';
import { guardSpace, loadEndpoints } from '../../../core/site/local-mesh/index.ts';
import type { Edit } from '../../../gateway/edits/index.ts';
import { readRecoveryKey } from '../../../gateway/jobs/backups/index.ts';
import { EmbeddedStoreClient, type RepairSide, storeTargetSchema } from '../../../gateway/outputs/index.ts';
import { type PointStore, remoteStore } from '../../../server/backup/bring-back/point-store.ts';
import { bringBack, type Found, type StoreHole } from '../../../server/backup/bring-back/search.ts';
import { chooseSnapshot } from '../../../server/backup/snapshots/choose.ts';
import { openTemporary } from '../../../server/backup/snapshots/reader.ts';
import type { Repository } from '../../../server/backup/snapshots/repository.ts';
import { callSite } from '../../clients/gateway-api.ts';
import { startRecomputing } from '../../clients/recomputing.ts';
import { awaitEdits } from '../../clients/store-edits.ts';
import { type StoreRemote, withStores } from '../store/remote.ts';
import { siteKeys } from './saved-keys.ts';

export interface ReadingsOptions {
  data: string;
  json: boolean;
  dryRun: boolean;
  snapshot?: number;
  device?: string[];
  from?: string;
  to?: string;
}

/** `lattice restore --readings`. Exit code 1 if a loss from damage remains, except in a dry run. */
export async function restoreReadings(repository: Repository, options: ReadingsOptions): Promise<number> {
  const [{ device, from, to, dryRun, snapshot }, dataDir, nowMs] = [
    options,
    resolve(options.data),
    systemClock.wallMs(),
  ];
  const [endpoints, source] = [loadEndpoints(dataDir), repository.target.title];
  const { siteIds, timeZone, retimings } = await callSite(options, READINGS_BACK.state);
  const chosen =
    snapshot === undefined && repository.snapshots[0] ? repository.snapshots : [chooseSnapshot(repository, snapshot)];
  const snapshots = chosen.filter(({ siteId }) => siteIds.includes(siteId));
  if (snapshots.length === 0)
    throw new LatticeError(
      'USAGE',
      `That backup is of another site or installation (${chosen[0]?.site} on ${chosen[0]?.host}). Nothing was changed.`,
    );
  const selected =
    (device ?? from ?? to) === undefined
      ? undefined
      : { ...timeRangeOf(options, timeZone, nowMs), devices: device ?? ['*'], database: endpoints.store.db };
  const isSealed = snapshots.some((one) => one.isSealed);
  const recoveryKeys = isSealed ? (await siteKeys(endpoints)).recoveryKeys.map(readRecoveryKey) : [];
  await awaitEdits(endpoints);
  const edits = await settledEdits(options);
  return withStores(dataDir, 'backup', async (stores) => {
    const warnings = new Set(stores.flatMap(({ id, isOffline }) => (isOffline ? `${id} is offline` : [])));
    if (repository.unreadable[0]) warnings.add('a snapshot is unreadable, and was skipped');
    const losses = selected ? [] : (await Promise.all(stores.filter((one) => !one.isOffline).map(lossesOf))).flat();
    const endedBy = ({ filled }: Found) => losses.filter(({ holes }) => holes?.every((hole) => filled.has(hole)));
    const resultOf = (found: Found): ReadingsBack => {
      const devices = [...found.devices].map(([name, sum]) => ({ device: name, ...sum }));
      const readings = devices.reduce((sum, one) => sum + one.readings, 0);
      const damage = selected ? undefined : { found: losses.length, left: losses.length - endedBy(found).length };
      return {
        dryRun,
        readings,
        otherPoints: found.otherPoints,
        devices,
        snapshots: [...found.snapshots],
        damage,
        warnings: [...warnings],
      };
    };
    const [{ account, url }, clients] = [stores[0], new Map<string, RepairSide>()];
    const connect = (database: string) =>
      new EmbeddedStoreClient(storeTargetSchema.parse({ ...account, url, database, timeoutMs: 600_000 }), {
        clock: systemClock,
      });
    const remote = remoteStore((database) => clients.getOrInsertComputed(database, () => connect(database)));
    const write: PointStore['write'] = (...page) => settledEdits(options, edits).then(() => remote.write(...page));
    const confirm = async (found: Found): Promise<boolean> => {
      if (dryRun || found.snapshots.size + endedBy(found).length === 0) return false;
      await callSite(options, READINGS_BACK.audit, {
        body: { source, device, from, to, readings: resultOf(found).readings },
      });
      return true;
    };
    const found = await inTemporaryFolder(dataDir, async (folder) => {
      const wanted = selected ?? losses.flatMap(({ holes = [] }) => holes);
      const [guard, warn] = [await guardSpace(dataDir, folder), (what: string) => void warnings.add(what)];
      const from = {
        repository,
        snapshots,
        recoveryKeys,
        site: endpoints.site,
        folder,
        open: openTemporary,
        guard,
        warn,
      };
      return bringBack({ ...from, live: { ...remote, write }, wanted, edits, retimings, nowMs, confirm });
    }).finally(() => Promise.all([...clients.values()].map((client) => client.close())));
    for (const { store, id } of dryRun ? [] : endedBy(found)) await store.ask('POST', '/store/damage/accept', { id });
    if (!dryRun && found.snapshots.size > 0) await startRecomputing(dataDir);
    const result = resultOf(found);
    for (const warning of warnings) printWarning(warning);
    printResult(options.json, result, textOf(result, timeZone));
    return result.damage?.left && !dryRun ? EXIT.failed : EXIT.ok;
  });
}

/** The edit log. Rejects if an edit is unfinished or newer than `known`, since it could delete or miss what comes back. */
async function settledEdits(options: ReadingsOptions, known?: Edit[]): Promise<Edit[]> {
  const log = await callSite(options, EDITS.log);
  const edits = log.map(({ edit }) => edit as Edit);
  if (log.every(({ isDone }) => isDone) && (known ?? edits).at(-1)?.id === edits.at(-1)?.id) return edits;
  throw new LatticeError('REFUSED_FOR_SAFETY', 'A deletion, rename or merge is in progress.', {
    remedy: 'Try again once it has finished.',
  });
}

/** Reads all the store's files first, to include damage that no query has met yet. */
async function lossesOf(store: StoreRemote) {
  const { damaged } = (await store.ask('POST', '/store/check')) as { damaged: number };
  const { problems } = (await store.ask('GET', '/store/damage')) as { problems: string[] };
  const json = damaged + problems.length > 0 ? await text(await store.open('GET', '/store/damage/holes')) : '[]';
  const losses: { id: string; holes?: StoreHole[] }[] = JSON.parse(json, (key, one) =>
    key.endsWith('Ns') ? BigInt(one) : one,
  );
  return losses.map(({ id, holes }) => ({ id, store, holes: holes?.map((hole) => ({ ...hole, store: store.id })) }));
}

/** The folder is in the data folder, whose encryption then covers it. Each user has one, since only root can clear root's. */
async function inTemporaryFolder<T>(dataDir: string, work: (folder: string) => Promise<T>): Promise<T> {
  const parent = join(dataDir, `readings-${process.getuid?.()}.unfinished`);
  await makePrivateDirectory(parent);
  const [unlock, folder] = [await lockDirectory(parent), join(parent, 'work')];
  try {
    await rm(folder, { recursive: true, force: true });
    await makePrivateDirectory(folder);
    return await work(folder);
  } finally {
    await unlock();
    await rm(parent, { recursive: true, force: true });
  }
}

function textOf({ dryRun, readings, otherPoints, devices, snapshots, damage }: ReadingsBack, timeZone: string): string {
  if (damage?.found === 0)
    return 'No readings are lost to damage. For a deletion or an accepted loss, give --device, --from or --to.';
  const time = (ms: number): string => new Date(ms).toLocaleString('sv', { timeZone });
  const rows = devices.map((one) => [one.device, count(one.readings), time(one.firstMs), time(one.lastMs)]);
  const what = `${count(readings)} readings${otherPoints ? ` and ${count(otherPoints)} rollups or other records` : ''}`;
  const lines = [
    rows[0] && table(['DEVICE', 'READINGS', 'FIRST', `LAST (${timeZone})`], rows),
    snapshots[0]
      ? `${dryRun ? 'Would bring' : 'Brought'} back ${what} from snapshot ${snapshots.join(', ')}.`
      : `The snapshots have no such readings that the site lacks.${damage ? '' : ' --device takes the present name.'}`,
    damage?.left === 0 && 'That leaves nothing missing from the damage.',
    damage?.left &&
      'Some of the loss was not found; `lattice status` names it. It may be newer than the snapshots. Otherwise try another folder, or select its time with --from and --to. Then accept the rest: lattice gap ack damage',
  ];
  return lines.filter(Boolean).join('\n');
}

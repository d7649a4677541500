import { randomUUID } from 'node:crypto';
import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { LatticeError } from '../../core/base/errors/index.ts';
import { removeMirrored } from '../../core/base/files/index.ts';
import { systemClock } from '../../core/base/time/index.ts';
import { hasPolicies, outputOf } from '../../core/clients/store-client/index.ts';
import {
  COORDINATOR_DRIVERS,
  type CoordinatorDriver,
  coordinatorIn,
  type Endpoints,
  loadEndpoints,
  readEngines,
  type SavedEngines,
  type SettingsFile,
  saveEngines,
  siteEngines,
  storeEndpointOf,
  storeTitle,
} from '../../core/site/local-mesh/index.ts';
import { chooseEtcd } from './etcd-choice.ts';
import type { EngineOptions } from './options.ts';
import { checkSeparated } from './separated.ts';
import { chooseStore, parseStore } from './store-choice.ts';
import { chooseZooKeeper } from './zookeeper-choice.ts';

/**
 * Returns the settings with the engine options applied; saves nothing. Throws USAGE, REFUSED_FOR_SAFETY, or the error of a
 * failed connection test.
 */
export async function withEngineOptions(
  dataDir: string,
  settings: SettingsFile,
  options: EngineOptions,
  { siteId = randomUUID() as string, env = process.env } = {},
): Promise<SettingsFile> {
  checkSeparated(dataDir, options);
  const { store, storeDriver, storeQueryUrl, storeDatabase, storeOrg } = options;
  const { storeOption: lastOption, ...engines }: SavedEngines = settings.engines ?? {};
  const isExternal = store !== undefined && store !== 'embedded';
  if (!isExternal && (storeDriver ?? storeQueryUrl ?? storeDatabase ?? storeOrg) !== undefined)
    throw new LatticeError('USAGE', 'The other --store-… options need --store URL.');
  const storeOption = isExternal ? optionOf(parseStore(store).url, storeDatabase) : store;
  // A service repeats its options at each start, which must not undo a switch that was made on another node.
  if (store !== undefined && (storeOption !== lastOption || isCurrent(storeOption, engines))) {
    checkUnset(settings, 'store', '--store');
    const target = isExternal ? await chooseStore({ ...options, store }, engines.store?.target, env) : undefined;
    const chosenMs = Math.max(Math.round(systemClock.wallMs()), (engines.store?.chosenMs ?? 0) + 1);
    if (!isDeepStrictEqual(target, engines.store?.target)) engines.store = { chosenMs, ...(target && { target }) };
  }
  const { etcd: _etcd, zookeeper: _zookeeper, ...others } = engines;
  const chosen = await chooseCoordinator(dataDir, settings, options, { siteId, env });
  return { ...settings, engines: { ...others, ...(storeOption && { storeOption }), ...chosen } };
}

const optionOf = (url: string, database: string | undefined): string =>
  database === undefined ? url : `${url} --store-database ${database}`;

/** Whether an option names the store that the site uses now. */
function isCurrent(option: string | undefined, { store }: SavedEngines): boolean {
  const { url = 'embedded', database } = store?.target ?? {};
  return option === url || option === optionOf(url, database);
}

/** The saved coordinator with `--etcd` and `--zookeeper` applied. `off` concerns only the engine that it names. */
async function chooseCoordinator(
  dataDir: string,
  settings: SettingsFile,
  options: EngineOptions,
  { siteId, env }: { siteId: string; env: NodeJS.ProcessEnv },
): Promise<Pick<SavedEngines, CoordinatorDriver>> {
  const saved = coordinatorIn(settings.engines);
  const given = COORDINATOR_DRIVERS.filter((driver) => options[driver] !== undefined);
  const [wanted, another] = given.filter((driver) => options[driver] !== 'off');
  if (another !== undefined) throw new LatticeError('USAGE', 'A site uses either --etcd or --zookeeper, not both.');
  for (const driver of given) checkUnset(settings, 'agreement', `--${driver}`);
  const next = wanted ?? (saved && !given.includes(saved.driver) ? saved.driver : undefined);
  const previous = given.length === 0 ? undefined : lastEndpoints(dataDir);
  if (previous !== undefined && coordinatorIn(previous)?.driver !== next && !options.forceLayout) {
    throw new LatticeError(
      'REFUSED_FOR_SAFETY',
      `This site's KV store, desired configuration and audit log are in ${coordinatorOf(previous)}. To take them along, run \`lattice backup\`, restore it into a new folder, and start that with --${wanted ?? `${given[0]} off`}. To start without them, add --force-layout, on every node.`,
    );
  }
  const { etcd, zookeeper } = settings.engines ?? {};
  if (wanted === 'etcd') return { etcd: await chooseEtcd(options.etcd ?? '', etcd, siteId, env) };
  if (wanted === 'zookeeper') {
    const isInUse = previous?.zookeeper !== undefined;
    return { zookeeper: await chooseZooKeeper(options.zookeeper ?? '', zookeeper, { siteId, env, isInUse }) };
  }
  return saved && next ? { [next]: saved.entry } : {};
}

/** Saves the chosen engines, and returns notices for the user. Call before the node starts. */
export async function adoptEngines(dataDir: string, settings: SettingsFile, keepDays?: number): Promise<string[]> {
  const { engines = {} } = settings;
  if (!isDeepStrictEqual(engines, readEngines(dataDir))) await saveEngines(dataDir, engines);
  const { store, ...site } = siteEngines(settings);
  const coordinator = coordinatorIn(site);
  const previous = lastEndpoints(dataDir);
  const now = store && storeEndpointOf(store);
  const notes: string[] = [];
  if (engines.storeOption !== undefined && !isCurrent(engines.storeOption, engines))
    notes.push(
      `--store ${engines.storeOption} is ignored, since another node has switched the site's store. To switch back, first start once without it.`,
    );
  if (previous !== undefined && (previous.store.driver && previous.store.url) !== now?.url) {
    const next = previous.store.driver ? 'Earlier readings stay there.' : '`lattice store migrate` copies the history.';
    notes.push(
      `The store is now ${now ? storeTitle(now) : 'the embedded one'}, instead of ${storeTitle(previous.store)}. ${next}`,
    );
  }
  if (previous !== undefined && coordinatorIn(previous)?.driver !== coordinator?.driver) {
    // Delete the saved shard maps. The drivers number epochs independently, so an old map could pass for newer than a peer's.
    for (const name of readdirSync(dataDir).filter((each) => /^gateway-\d+$/.test(each)))
      await removeMirrored(join(dataDir, name, 'shards.json'));
    notes.push(
      `The site now coordinates through ${coordinator?.title ?? 'Raft'}. Its earlier KV store, desired configuration and audit log stay in ${coordinatorOf(previous)}.`,
    );
  }
  const wantsRetention = keepDays !== undefined || settings.sections['gateway']?.['retention'] !== undefined;
  if (now !== undefined && store !== undefined && wantsRetention && !hasPolicies(store)) {
    const how = outputOf(store).advice?.retention?.replace('Set', 'set') ?? 'set the retention of its table';
    notes.push(`${keepDays ? '--keep-days' : 'gateway.retention'} has no effect on ${storeTitle(now)}: ${how}.`);
  }
  return notes;
}

function checkUnset({ file, sections }: SettingsFile, key: string, option: string): void {
  const { driver, url, endpoints } = Object(sections['gateway']?.[key]);
  if ((driver ?? url ?? endpoints) === undefined) return;
  throw new LatticeError('USAGE', `${file} sets gateway.${key}; remove it, or leave out ${option}.`);
}

function coordinatorOf(endpoints: Endpoints): string {
  const engine = coordinatorIn(endpoints);
  return engine ? `${engine.title} at ${engine.entry.join(', ')}` : "the gateways' Raft log";
}

/** The endpoints saved by the previous start. A damaged file is ignored, since it is about to be replaced. */
function lastEndpoints(dataDir: string): Endpoints | undefined {
  try {
    return existsSync(dataDir) ? loadEndpoints(dataDir) : undefined;
  } catch {
    return undefined;
  }
}

import { randomUUID } from 'node:crypto';
import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { LatticeError } from '../../core/errors/index.ts';
import { removeMirrored } from '../../core/files/index.ts';
import {
  type Endpoints,
  loadEndpoints,
  readEngines,
  type SavedEngines,
  type SettingsFile,
  saveEngines,
  siteEngines,
  storeEndpointOf,
  storeTitle,
} from '../../core/local-mesh/index.ts';
import { hasPolicies, outputOf } from '../../core/store-client/index.ts';
import { systemClock } from '../../core/time/index.ts';
import { chooseEtcd } from './etcd-choice.ts';
import type { EngineOptions } from './options.ts';
import { chooseStore } from './store-choice.ts';

/**
 * Returns the settings with `--store` and `--etcd` applied; saves nothing. Throws USAGE, REFUSED_FOR_SAFETY, or the error of a
 * failed connection test.
 */
export async function withEngineOptions(
  dataDir: string,
  settings: SettingsFile,
  options: EngineOptions,
  { siteId = randomUUID() as string, env = process.env } = {},
): Promise<SettingsFile> {
  const { store, etcd, storeDriver, storeQueryUrl, storeDatabase, storeOrg } = options;
  const engines: SavedEngines = { ...settings.engines };
  const isExternal = store !== undefined && store !== 'embedded';
  if (!isExternal && (storeDriver ?? storeQueryUrl ?? storeDatabase ?? storeOrg) !== undefined)
    throw new LatticeError('USAGE', 'The other --store-… options need --store URL.');
  if (store !== undefined) {
    checkUnset(settings, 'store', '--store');
    const target = isExternal ? await chooseStore({ ...options, store }, engines.store?.target, env) : undefined;
    const chosenMs = Math.max(Math.round(systemClock.wallMs()), (engines.store?.chosenMs ?? 0) + 1);
    if (!isDeepStrictEqual(target, engines.store?.target)) engines.store = { chosenMs, ...(target && { target }) };
  }
  if (etcd !== undefined) {
    checkUnset(settings, 'agreement', '--etcd');
    const previous = lastEndpoints(dataDir);
    if (previous !== undefined && (previous.etcd === undefined) !== (etcd === 'off') && !options.forceLayout) {
      throw new LatticeError(
        'REFUSED_FOR_SAFETY',
        `This site's KV store, desired configuration and audit log are in ${coordinatorOf(previous)}. To take them along, run \`lattice backup\`, restore it into a new folder, and start that with --etcd${etcd === 'off' ? ' off' : ''}. To start without them, add --force-layout, on every node.`,
      );
    }
    if (etcd === 'off') delete engines.etcd;
    else engines.etcd = await chooseEtcd(etcd, engines.etcd, siteId, env);
  }
  return { ...settings, engines };
}

/** Saves the `--store` and `--etcd` choices, and returns notices for the user. Call before the node starts. */
export async function adoptEngines(dataDir: string, settings: SettingsFile, keepDays?: number): Promise<string[]> {
  const { engines = {} } = settings;
  if (!isDeepStrictEqual(engines, readEngines(dataDir))) await saveEngines(dataDir, engines);
  const { store, etcd } = siteEngines(settings);
  const previous = lastEndpoints(dataDir);
  const now = store && storeEndpointOf(store);
  const notes: string[] = [];
  if (previous !== undefined && (previous.store.driver && previous.store.url) !== now?.url) {
    const next = previous.store.driver ? 'Earlier readings stay there.' : '`lattice store migrate` copies the history.';
    notes.push(
      `The store is now ${now ? storeTitle(now) : 'the embedded one'}, instead of ${storeTitle(previous.store)}. ${next}`,
    );
  }
  if (previous !== undefined && (previous.etcd === undefined) !== (etcd === undefined)) {
    // Delete the saved shard maps. Raft and etcd number epochs independently, so a gateway would ignore new maps as outdated.
    for (const name of readdirSync(dataDir).filter((each) => /^gateway-\d+$/.test(each)))
      await removeMirrored(join(dataDir, name, 'shards.json'));
    notes.push(
      `The site now coordinates through ${etcd ? 'etcd' : 'Raft'}. Its earlier KV store, desired configuration and audit log stay in ${coordinatorOf(previous)}.`,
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

const coordinatorOf = ({ etcd }: Endpoints): string => (etcd ? `etcd at ${etcd.join(', ')}` : "the gateways' Raft log");

/** The endpoints saved by the previous start. A damaged file is ignored, since it is about to be replaced. */
function lastEndpoints(dataDir: string): Endpoints | undefined {
  try {
    return existsSync(dataDir) ? loadEndpoints(dataDir) : undefined;
  } catch {
    return undefined;
  }
}

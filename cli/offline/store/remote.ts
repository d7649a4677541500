import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { pino } from 'pino';
import { loadConfig } from '../../../core/base/config/index.ts';
import { codeOf, LatticeError } from '../../../core/base/errors/index.ts';
import { systemClock } from '../../../core/base/time/index.ts';
import { outputOf, type StoreTask } from '../../../core/clients/store-client/index.ts';
import { StoreRemote } from '../../../core/clients/store-client/remote.ts';
import { isContext } from '../../../core/site/local-mesh/contexts.ts';
import { loadEndpoints } from '../../../core/site/local-mesh/index.ts';
import { type StoreService, startStore, storeConfigSchema } from '../../../store/index.ts';
import { externalStoreError, externalTarget } from '../../clients/external-store.ts';

const PING_TIMEOUT_MS = 10_000;

export { StoreRemote };

/** A mesh's stores. Each maintains its own files, and the first serves queries for all. */
export type Stores = readonly [StoreRemote, ...StoreRemote[]];

/**
 * Runs `work` with the stores of a data folder. If none is running, they are started temporarily. Rejects with UNREACHABLE if no
 * mesh has run there, and STORE_EXTERNAL if the task belongs to an external engine.
 */
export async function withStores<T>(
  dataDir: string,
  task: StoreTask,
  work: (stores: Stores) => Promise<T>,
): Promise<T> {
  const endpoints = loadEndpoints(dataDir);
  const { isEmbedded, hasRollups } = outputOf(endpoints.store);
  if (!isEmbedded && hasRollups && (task === 'import' || task === 'repair')) {
    const { url, database, username, password, token } = externalTarget(dataDir, endpoints);
    return work([new StoreRemote(url, database, { username, password, token })]);
  }
  if (!isEmbedded) throw externalStoreError(endpoints.store, task);
  const { store, stores = [{ id: 'store', url: store.url }] } = endpoints;
  const remotes = stores.map(({ id, url }) => new StoreRemote(url, store.db, endpoints, id));
  const running = await Promise.all(remotes.map(isRunning));
  for (const [at, remote] of remotes.entries()) remote.isOffline = !running[at];
  if (running.includes(true)) {
    // Online stores come first; the caller reports the offline ones.
    return work([...remotes.filter((_, at) => running[at]), ...remotes.filter((_, at) => !running[at])] as never);
  }
  if (isContext(dataDir) || endpoints.nodes !== undefined)
    throw new LatticeError('STORE_UNREACHABLE', `No store responded at ${stores.map(({ url }) => url).join(', ')}.`);
  const services: StoreService[] = [];
  try {
    for (const { id } of stores) services.push(await startTemporary(dataDir, id));
    return await work(
      services.map(({ detail }, at) => new StoreRemote(detail.url, store.db, endpoints, stores[at]?.id)) as never,
    );
  } finally {
    await Promise.all(services.map((service) => service.stop()));
  }
}

async function isRunning(store: StoreRemote): Promise<boolean> {
  try {
    // Uses a timeout, since a machine that is switched off never refuses the connection.
    const response = await Promise.race([
      store.open('GET', '/ping'),
      sleep(PING_TIMEOUT_MS, undefined, { ref: false }),
    ]);
    return response?.resume() !== undefined;
  } catch (error) {
    if (codeOf(error) === 'STORE_UNREACHABLE') return false;
    throw error;
  }
}

function startTemporary(dataDir: string, id: string): Promise<StoreService> {
  const config = loadConfig(join(dataDir, 'config', `${id}.yaml`), storeConfigSchema);
  // Replicated stores need their usual ports to find each other; a single store takes a random port.
  const listen = config.group === undefined ? { host: '127.0.0.1', port: 0 } : config.listen;
  return startStore({ ...config, listen }, { clock: systemClock, log: pino({ level: 'silent' }) });
}

import { LatticeError } from '../../core/base/errors/index.ts';
import { outputOf, type StoreConfig, type StoreTask } from '../../core/clients/store-client/index.ts';
import { isContext } from '../../core/site/local-mesh/contexts.ts';
import {
  type Endpoints,
  loadSettings,
  type StoreEndpoint,
  siteEngines,
  storeTitle,
} from '../../core/site/local-mesh/index.ts';

export function engineAdvice(store: StoreEndpoint, task: StoreTask): string {
  return `${outputOf(store).advice?.[task] ?? 'Use its own tools'}.`;
}

export function externalStoreError(store: StoreEndpoint, task: StoreTask): LatticeError {
  return new LatticeError('STORE_EXTERNAL', `The site's store is ${storeTitle(store)}. ${engineAdvice(store, task)}`);
}

/** The external store with its credentials, which only the site's own machines have. Throws USAGE. */
export function externalTarget(dataDir: string, { store }: Pick<Endpoints, 'store'>): StoreConfig {
  const target = isContext(dataDir) ? undefined : siteEngines(loadSettings(dataDir)).store;
  if (target !== undefined) return target;
  const detail = `This needs the credentials of ${storeTitle(store)}; run it on one of the site's machines, with its --data folder.`;
  throw new LatticeError('USAGE', detail);
}

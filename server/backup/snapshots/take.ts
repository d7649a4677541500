import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { EncryptionKey } from '../../../core/base/files/index.ts';
import { systemClock } from '../../../core/base/time/index.ts';
import type { StoreRemote } from '../../../core/clients/store-client/remote.ts';
import type { Endpoints } from '../../../core/site/local-mesh/index.ts';
import type { StoreListing } from '../../../store/http/snapshot.ts';
import { betweenEdits } from '../between-edits.ts';
import { siteRecords } from '../site-records.ts';
import { Summary } from '../summary.ts';
import type { SourceStore } from './copy.ts';
import { machineId } from './lock.ts';
import { type RunOptions, runSnapshot } from './run.ts';
import type { Target } from './target.ts';

export interface RunningSite {
  dataDir: string;
  endpoints: Endpoints;
  isEncrypted?: boolean | undefined;
  /** Empty if the store is external. */
  stores: readonly StoreRemote[];
}

/** Writes a snapshot of the site to `target`. `attempts` limits the restarts that overlapping edits cause. */
export async function snapshotSite(
  { dataDir, endpoints, isEncrypted = false, stores: remotes }: RunningSite,
  target: Target,
  key: EncryptionKey | undefined,
  options: RunOptions,
  attempts?: number,
) {
  const source = {
    site: endpoints.site,
    place: `${machineId()}:${dataDir}`,
    isEncrypted,
    clock: systemClock,
    restoredMs: await readFile(join(dataDir, 'gateway-1', 'restored'), 'utf8').then(Number, () => 0),
  };
  return betweenEdits(
    endpoints,
    async (missing, verify) => {
      const summary = new Summary();
      const records = summary.track(siteRecords(endpoints, missing));
      const stores = remotes.filter(({ isOffline }) => !isOffline).map(sourceOf);
      return {
        summary,
        ...(await runSnapshot(target, key, { ...source, records, missing, verify, stores }, options)),
      };
    },
    attempts,
  );
}

function sourceOf(store: StoreRemote): SourceStore {
  return {
    name: store.id,
    list: () => store.ask('POST', '/store/snapshot') as Promise<StoreListing>,
    async read(id, version) {
      const response = await store.open('GET', '/store/snapshot', { file: String(id), version });
      const piece = Buffer.concat(await response.toArray());
      return piece.length > 0 ? piece : undefined;
    },
  };
}

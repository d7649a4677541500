import { splitLines } from '../../core/base/bytes/index.ts';
import { codeOf } from '../../core/base/errors/index.ts';
import { systemClock } from '../../core/base/time/index.ts';
import { openAtGateways } from '../../core/clients/gateway-client/index.ts';
import { outputOf } from '../../core/clients/store-client/index.ts';
import type { StoreRemote } from '../../core/clients/store-client/remote.ts';
import { ADMIN } from '../../core/operations/admin.ts';
import { type Endpoints, storeTitle } from '../../core/site/local-mesh/index.ts';
import { snapshotRecordSchema } from '../../gateway/admin/index.ts';
import type { BackupRecord } from './archive.ts';
import { awaitQueuedReadings, exportStore, statusesOf } from './readings.ts';

export const externalStoreOf = ({ store }: Endpoints) => (outputOf(store).isEmbedded ? undefined : store);

/** Waits until queued readings are stored. Resolves with descriptions of those that are not. */
export async function awaitReadings(endpoints: Endpoints): Promise<Set<string>> {
  return new Set(externalStoreOf(endpoints) ? [] : await awaitQueuedReadings(() => statusesOf(endpoints), systemClock));
}

/** All records of a backup except for the store's. Adds descriptions of absent parts to `missing`. */
export async function* siteRecords(endpoints: Endpoints, missing: Set<string>): AsyncGenerator<BackupRecord> {
  const external = externalStoreOf(endpoints);
  yield {
    type: 'site',
    site: endpoints.site,
    createdAt: new Date(systemClock.wallMs()).toISOString(),
    hasNodes: endpoints.nodes !== undefined,
    ...(external && { externalStore: storeTitle(external) }),
  };
  const { body } = await atAnyGateway(endpoints, (at) => openAtGateways(endpoints, ADMIN.snapshot, { at }));
  for await (const line of splitLines(body as AsyncIterable<Uint8Array>)) {
    const record = snapshotRecordSchema.parse(JSON.parse(line));
    if (record.type === 'chunk' && record.data === undefined) missing.add(`parts of the artifact ${record.artifact}`);
    yield record;
  }
}

interface FileSource {
  /** Undefined if the store is external. */
  store: StoreRemote | undefined;
  wasEncrypted: boolean | undefined;
  missing: Set<string>;
  verify(): Promise<void>;
}

/** All records of a backup file: the site's, then the store's. */
export async function* fileRecords(
  endpoints: Endpoints,
  { store, wasEncrypted, missing, verify }: FileSource,
): AsyncGenerator<BackupRecord> {
  let site: Extract<BackupRecord, { type: 'site' }> | undefined;
  for await (const record of siteRecords(endpoints, missing)) {
    if (record.type !== 'site') yield record;
    else {
      site = { ...record, wasEncrypted, missing: [...missing] };
      yield site;
    }
  }
  if (store !== undefined) yield* exportStore(endpoints, store);
  await verify();
  // Repeats the site record with the final list of missing parts. A reader uses the last site record.
  if (site && missing.size !== site.missing?.length) yield { ...site, missing: [...missing] };
}

/** Calls each gateway in turn until one succeeds. It moves on after any error, including a refusal due to `admin.localOnly`. */
export async function atAnyGateway<T>(endpoints: Endpoints, call: (at: Endpoints['gateways'][number]) => Promise<T>) {
  const errors: unknown[] = [];
  for (const at of endpoints.gateways) {
    try {
      return await call(at);
    } catch (error) {
      errors.push(error);
    }
  }
  throw errors.find((error) => codeOf(error) !== 'UNREACHABLE') ?? errors[0];
}

import { MEASUREMENTS } from '../../core/protocol/index.ts';
import type { Listing } from '../engine/index.ts';
import type { GroupSources } from '../group/store-group.ts';
import type { StoreAppDeps } from './deps.ts';

export interface StoreListing extends Listing {
  /** An estimate of this store's share, from its index. */
  readings: number;
  retentionDays?: number | undefined;
  group?: GroupSources | undefined;
}

/** The response to POST /store/snapshot. Rejects with STORE_PARTS_AWAY. */
export async function listForSnapshot({
  engine,
  shared,
}: Pick<StoreAppDeps, 'engine' | 'shared'>): Promise<StoreListing> {
  const group = await shared?.group.sources();
  const listing: StoreListing = { ...(await engine.snapshot.list()), readings: 0, group };
  for (const { defaultPolicy } of engine.databases()) {
    const rows = defaultPolicy?.measurement(MEASUREMENTS.reading)?.indexedRows?.() ?? 0;
    listing.readings += rows / (group?.copies ?? 1);
    if (rows > 0) listing.retentionDays ??= Number(defaultPolicy?.durationNs) / 86_400e9 || undefined;
  }
  return listing;
}

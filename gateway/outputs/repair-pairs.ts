import { Placement, partOf, type StoreConfig, type StoreDeps } from '../../core/clients/store-client/index.ts';
import { repairSide } from './create.ts';
import type { RepairOptions, RepairSide } from './repair/index.ts';

export interface StorePair extends Pick<RepairOptions, 'isDefaultOnly' | 'isWanted'> {
  from: RepairSide;
  to: RepairSide;
  isGroup: boolean;
}

/**
 * The store pairs to repair: each group member with every other, for the data that it owns now, and the primary store with each
 * extra output that can be queried.
 */
export function repairPairs(
  store: StoreConfig,
  copies: readonly StoreConfig[],
  deps: StoreDeps,
): { pairs: StorePair[]; sides: RepairSide[] } {
  const pairs: StorePair[] = [];
  const members = (store.group?.members ?? []).flatMap(
    ({ name, url }) => repairSide({ ...store, url }, deps, name) ?? [],
  );
  const placement = store.group && new Placement(store.group);
  for (const [owner, to] of members.entries()) {
    const isWanted = (device: string, measurement: string): boolean =>
      placement?.isOwner(owner, partOf(measurement, device)) ?? false;
    for (const from of members) if (from !== to) pairs.push({ from, to, isWanted, isGroup: true });
  }
  const whole = repairSide(store, deps);
  const others = copies.flatMap((copy) => repairSide(copy, deps) ?? []);
  // Repairs only the default retention policy, since only the primary store has rollups.
  if (whole !== undefined)
    for (const to of others) pairs.push({ from: whole, to, isDefaultOnly: true, isGroup: false });
  return { pairs, sides: [...members, ...others, ...(whole === undefined ? [] : [whole])] };
}

import { Placement, partOf, type StoreConfig, type StoreDeps } from '../../core/store-client/index.ts';
import { repairSide } from './create.ts';
import type { RepairOptions, RepairSide } from './repair/index.ts';

/** Stores of which the second is to have what the first has. */
export interface StorePair extends Pick<RepairOptions, 'isDefaultOnly' | 'isWanted'> {
  from: RepairSide;
  to: RepairSide;
  isGroup: boolean;
}

/**
 * What is to be compared: each store of a group with each other about the parts that are its own, whoever had them before; and what readings
 * are copied to with the store, where it can be asked.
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
  // Rollups are computed in the store alone.
  if (whole !== undefined)
    for (const to of others) pairs.push({ from: whole, to, isDefaultOnly: true, isGroup: false });
  return { pairs, sides: [...members, ...others, ...(whole === undefined ? [] : [whole])] };
}

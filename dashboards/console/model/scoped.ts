import type { Sees } from '../../../core/auth/index.ts';
import { filterRecords } from '../../../core/base/structures/index.ts';
import { meshAccount } from '../../../core/protocol/index.ts';
import { accountOf, stateInWords } from './overview.ts';
import type { DeviceRow, Overview } from './types.ts';

/** Removes the metrics that the user may not see. `sees` rejects a metric whose formula uses a device outside the user's scope. */
export function visibleRow(row: DeviceRow, sees: Sees | undefined): DeviceRow {
  if (sees === undefined) return row;
  const has = (metric: string): boolean => sees(row.id, metric);
  return {
    ...filterRecords(row, ['values', 'units', 'markedUnits', 'labels', 'states', 'roles'], has),
    ...(row.older && { older: row.older.filter(has) }),
  };
}

/** The overview for a user with a scope: the counts of the user's devices, and whether the site has a fault, but not which. */
export function scopedOverview({ site, sites, listeningTo, gateways, devices, problems: all }: Overview): Overview {
  const hasFault = all.some(({ tone, subject }) => tone === 'bad' && subject !== 'sites');
  const problems = hasFault ? ['Lattice has a fault, so readings may be missing. Tell an operator'] : [];
  const parts: Parameters<typeof stateInWords>[0] = {
    site,
    listeningTo,
    devices,
    sites: sites && {},
    readingsPerS: 0,
    unreadable: 0,
    brokers: [],
    gateways: gateways.map(({ id }) => ({ id, address: '', state: 'unknown', status: null })),
    time: null,
    replicas: [],
    store: { address: '', state: 'unknown', roundTripMs: null, problems },
    account: accountOf(meshAccount([]).account, [], 0),
    delivery: null,
    deadLetters: { total: 0, newest: [] },
  };
  return { ...parts, ...stateInWords(parts) };
}

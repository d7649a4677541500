import { expect, test } from 'vitest';
import { decisionKey, preparedKey } from '../../../../gateway/cluster/transactions/index.ts';
import { sitesStatus } from '../../../../gateway/devices/multi-site/fleet-status.ts';
import { MemorySite, memoryCoordinator } from '../../../support/memory-site.ts';

test('records that cannot be read hide neither the sites nor the other changes', async () => {
  const stores = { home: new MemorySite(), plant: new MemorySite() };
  const put = (store: MemorySite, key: string, value: string) =>
    store.transact({ compare: [], success: [{ op: 'put', key, value }], failure: [] });
  const prepared = {
    participants: ['home'],
    decision: { kind: 'two-phase', coordinator: 'home' },
    decideWithinMs: 1,
    operations: [],
    lockedKeys: [],
  };
  put(stores.home, preparedKey('x'), JSON.stringify(prepared));
  put(stores.home, decisionKey('x'), 'what is this?');
  put(stores.plant, preparedKey('y'), '{"of":"a later version"}');
  const sites = new Map(Object.entries(stores).map(([site, store]) => [site, memoryCoordinator(store)]));
  expect(await sitesStatus(sites, { timeoutMs: 1_000, signal: new AbortController().signal })).toEqual({
    sites: [
      { site: 'home', isReachable: true },
      { site: 'plant', isReachable: true, reason: '1 of its pending transactions cannot be decoded' },
    ],
    pending: [{ id: 'x', participants: ['home'], heldAt: ['home'], state: 'inDoubt' }],
  });
});

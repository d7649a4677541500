import { describe, expect, it, vi } from 'vitest';
import { LatticeError } from '../../../../core/base/errors/index.ts';
import { seededRandom } from '../../../../core/base/random/index.ts';
import { VirtualClock } from '../../../../core/base/time/index.ts';
import { TRANSACTIONS_PREFIX } from '../../../../gateway/cluster/transactions/core/index.ts';
import {
  KEYS_PER_SITE_MAX,
  Recovery,
  readCommitted,
  type SiteGroup,
  Transactor,
  unlocked,
} from '../../../../gateway/cluster/transactions/index.ts';
import { MemorySite, memoryCoordinator } from '../../../support/memory-site.ts';

const SITES = ['a', 'b', 'c'];

function mesh(decision: 'two-phase' | 'paxos') {
  const clock = new VirtualClock();
  const random = seededRandom(1);
  const down = new Set<string>();
  const stores = new Map(SITES.map((name) => [name, new MemorySite()]));
  const sites = new Map(
    SITES.map((name): [string, SiteGroup] => [
      name,
      memoryCoordinator(stores.get(name)!, () => {
        if (down.has(name)) throw new LatticeError('COORDINATION_UNAVAILABLE', `${name} is down`);
      }),
    ]),
  );
  const troubles: unknown[] = [];
  const onTrouble = (trouble: unknown): unknown => troubles.push(trouble);
  const recoveries = SITES.map((site) => new Recovery({ site, sites, clock, random, onTrouble }));
  const transactor = new Transactor({ sites, clock, random, decision });
  /** Advances virtual time until the promise settles. */
  const settle = async <T>(promise: Promise<T>): Promise<T> => {
    let over = false;
    const end = (): boolean => (over = true);
    promise.then(end, end);
    while (!over) {
      await new Promise(setImmediate);
      clock.advance(50);
    }
    return promise;
  };
  const sweepAll = (): Promise<unknown> => settle(Promise.all(recoveries.map((one) => one.sweep())));
  const left = (): number => [...stores.values()].flatMap((one) => one.range({ prefix: TRANSACTIONS_PREFIX })).length;
  return { clock, down, stores, sites, transactor, recoveries, troubles, settle, sweepAll, left };
}

const change = (sites = SITES) =>
  new Map(sites.map((site) => [site, { operations: [{ op: 'put', key: 'config', value: 'new' } as const] }]));

describe.each(['two-phase', 'paxos'] as const)('a transactor, deciding by %s', (decision) => {
  it('changes every site, and the records are forgotten in the end', async () => {
    const { transactor, stores, settle, sweepAll, left, clock, troubles } = mesh(decision);
    const { pendingSites } = await settle(transactor.commit(change()));
    expect(pendingSites).toEqual([]);
    for (const store of stores.values()) expect(store.keys.get('config')?.value).toBe('new');
    await sweepAll();
    expect(left()).toBeGreaterThan(0);
    clock.advance(600_000);
    await sweepAll();
    expect(left()).toBe(0);
    expect(troubles).toEqual([]);
  });

  it('changes none when a comparison fails at one, and names the site', async () => {
    const { transactor, stores, settle } = mesh(decision);
    const compare = [{ key: 'config', target: 'version', op: '>', value: 0 } as const];
    const wish = change().set('c', { operations: [{ op: 'put', key: 'config', value: 'new' }], compare } as never);
    await expect(settle(transactor.commit(wish))).rejects.toMatchObject({
      code: 'TRANSACTION_ABORTED',
      message: expect.stringContaining('c: a comparison failed'),
    });
    for (const store of stores.values()) expect(store.keys.has('config')).toBe(false);
  });

  it('changes none when a site is unreachable, and releases all locks when it returns', async () => {
    const { transactor, stores, settle, down, sweepAll } = mesh(decision);
    down.add('c');
    await expect(settle(transactor.commit(change()))).rejects.toMatchObject({ code: 'TRANSACTION_ABORTED' });
    down.clear();
    await sweepAll();
    for (const store of stores.values()) {
      expect(store.keys.has('config')).toBe(false);
      expect(store.range({ prefix: `${TRANSACTIONS_PREFIX}lock/` })).toEqual([]);
    }
  });

  it('recovers a transaction whose coordinator stopped after the prepare', async () => {
    const { transactor, stores, sites, settle, clock, sweepAll, recoveries } = mesh(decision);
    const stopping = new AbortController();
    const group = sites.get('b')!;
    // Stops the coordinator once b is prepared, before any decision.
    const stopped: SiteGroup = {
      range: group.range,
      transaction: async (transaction) => {
        const result = await group.transaction(transaction);
        stopping.abort();
        return result;
      },
    };
    sites.set('b', stopped);
    await expect(settle(transactor.commit(change(), stopping.signal))).rejects.toMatchObject({
      code: 'TRANSACTION_IN_DOUBT',
    });
    sites.set('b', group);
    await expect(readCommitted(group, ['config'])).rejects.toMatchObject({ code: 'TRANSACTION_IN_DOUBT' });
    const plain = { success: [{ op: 'put', key: 'config', value: 'plain' } as const], failure: [] };
    expect((await group.transaction({ compare: unlocked(['config']), ...plain })).succeeded).toBe(false);
    await sweepAll();
    clock.advance(10_000);
    await sweepAll();
    expect(await readCommitted(group, ['config'])).toEqual([undefined]);
    for (const store of stores.values()) expect(store.keys.has('config')).toBe(false);
    expect(recoveries.reduce((sum, { counters }) => sum + counters.aborted, 0)).toBeGreaterThan(0);
  });

  it('refuses invalid transactions', async () => {
    const { transactor } = mesh(decision);
    await expect(transactor.commit(change(['a', 'nowhere']))).rejects.toMatchObject({ code: 'COORDINATION_REJECTED' });
    await expect(transactor.commit(new Map())).rejects.toMatchObject({ code: 'COORDINATION_REJECTED' });
    const operations = Array.from(
      { length: KEYS_PER_SITE_MAX + 1 },
      (_, i) => ({ op: 'put', key: `k${i}`, value: '' }) as const,
    );
    await expect(transactor.commit(new Map([['a', { operations }]]))).rejects.toMatchObject({
      code: 'COORDINATION_REJECTED',
    });
  });

  it('names an unreadable record and continues', async () => {
    const { stores, sweepAll, troubles, transactor, settle } = mesh(decision);
    const put = { op: 'put', key: `${TRANSACTIONS_PREFIX}prepared/x`, value: '{' } as const;
    stores.get('a')!.transact({ compare: [], success: [put], failure: [] });
    await sweepAll();
    expect(troubles).toHaveLength(1);
    expect(troubles[0]).toMatchObject({ code: 'TRANSACTION_IN_DOUBT' });
    expect((await settle(transactor.commit(change()))).pendingSites).toEqual([]);
  });
});

describe('recovery', () => {
  it('asks for nothing more once the record of another site cannot be read', async () => {
    const { clock, sites, stores } = mesh('two-phase');
    const record = JSON.stringify({
      participants: SITES,
      decision: { kind: 'two-phase', coordinator: 'a' },
      decideWithinMs: 1,
      operations: [],
      lockedKeys: ['config'],
    });
    for (const [site, store] of stores) {
      const value = site === 'b' ? '{"of":"a later version"}' : record;
      const put = { op: 'put', key: `${TRANSACTIONS_PREFIX}prepared/x`, value } as const;
      store.transact({ compare: [], success: [put], failure: [] });
    }
    const random = seededRandom(1);
    // Each retry delay draws a random number. Abort an endless retry loop, which would starve the event loop and hang the test.
    const draws = vi.spyOn(random, 'next').mockImplementation(() => {
      if (draws.mock.calls.length > 100) throw new Error('It asks again and again.');
      return 0.5;
    });
    const troubles: unknown[] = [];
    const onTrouble = (trouble: unknown): unknown => troubles.push(trouble);
    const recovery = new Recovery({ site: 'a', sites, clock, random, onTrouble });
    await recovery.sweep();
    clock.advance(1);
    await recovery.sweep();
    expect(troubles).toMatchObject([{ code: 'TRANSACTION_IN_DOUBT' }]);
    await new Promise(setImmediate);
    expect(draws.mock.calls.length).toBeLessThan(10);
  });

  it('sweeps by itself until it is stopped', async () => {
    const { recoveries, stores, clock, settle } = mesh('two-phase');
    const [recovery] = recoveries;
    recovery!.start();
    const put = { op: 'put', key: `${TRANSACTIONS_PREFIX}done/x`, value: '{"outcome":"abort","participants":["a"]}' };
    stores.get('a')!.transact({ compare: [], success: [put as never], failure: [] });
    while (recovery!.counters.forgotten === 0) await settle(Promise.resolve(clock.advance(60_000)));
    await recovery!.stop();
    await recovery!.stop();
    expect(clock.nextDueMs()).toBeUndefined();
  });
});

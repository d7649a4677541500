import { expect, it } from 'vitest';
import { countWork } from '../../../../core/protocol/index.ts';
import { VirtualClock } from '../../../../core/time/index.ts';
import { MetricBudget } from '../../../../gateway/devices/live-state/metric-budget.ts';
import { DEVICES, metricLeaf } from '../../../../gateway/devices/live-state/places.ts';
import { folder, gateway } from '../../cluster/crdt/gateways.ts';

const names = (prefix: string, length: number): string[] => Array.from({ length }, (_, at) => prefix + at);

async function siteOf(namesMax: number) {
  const shared = await gateway('g1', await folder());
  const set = (key: string, leaf: string, value: string) => shared.write({ collection: DEVICES, key, leaf }, value);
  return { set, start: () => new MetricBudget({ state: shared.state, clock: new VirtualClock(0), namesMax, set }) };
}

it('reserves half of the names for small devices, and always admits known ones', async () => {
  const budget = (await siteOf(200)).start();
  expect(budget.admit('home/a', names('a', 150), 'hub').size).toBe(50);
  expect(budget.admit('home/b', names('b', 150), 'hub').size).toBe(150 - 64);
  expect(budget.admit('home/c', names('c', 36), 'hub').size).toBe(0);
  expect([...budget.admit('home/d', ['a0', 'temperature', 'new'], 'hub').keys()]).toEqual(['new']);
});

it('keeps names for others from a hub that invents them, also after a restart', async () => {
  const { set, start } = await siteOf(4_000);
  const [first, workBefore] = [start(), countWork()];
  for (const device of names('d', 70)) {
    const fields = names(`${device}x`, 60);
    const refused = first.admit(`home/${device}`, fields, 'hub');
    for (const field of fields) if (!refused.has(field)) set(`home/${device}`, metricLeaf(field), '1');
  }
  // Enough for ingestion to yield about 20 times.
  expect(countWork() - workBefore).toBeGreaterThan(6_000_000);
  expect(first.quotas.refusals()).toEqual([{ limit: 'metric names', account: 'hub', count: 200 }]);
  for (const budget of [first, start()]) {
    expect(budget.admit('home/another', ['more'], 'hub').size).toBe(1);
    expect(budget.admit('home/freezer', ['frost_depth'], 'freezer').size).toBe(0);
  }
});

it("refuses only a full hub's new devices, also after a restart", async () => {
  const { start } = await siteOf(200);
  for (const budget of [start(), start()]) {
    budget.quotas.of('devices of hubs', 0).max = 16;
    for (const key of names('home/d', 16)) budget.admitDevice(key, 'hub');
    expect(() => budget.admitDevice('home/more', 'hub')).toThrow('"hub" has added too many devices');
    budget.admitDevice('home/door', 'other-hub');
  }
});

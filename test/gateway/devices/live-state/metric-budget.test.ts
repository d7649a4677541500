import { expect, it } from 'vitest';
import { VirtualClock } from '../../../../core/base/time/index.ts';
import { countWork } from '../../../../core/protocol/index.ts';
import { MetricBudget } from '../../../../gateway/devices/live-state/metric-budget.ts';
import {
  ADDRESS_LEAF,
  DEVICES,
  INPUT_LEAF,
  META_LEAF,
  metricLeaf,
  REPORTING_LEAF,
  SEEN_LEAF,
} from '../../../../gateway/devices/live-state/places.ts';
import { folder, gateway } from '../../cluster/crdt/gateways.ts';

const names = (prefix: string, length: number): string[] => Array.from({ length }, (_, at) => prefix + at);

async function siteOf(namesMax: number) {
  const shared = await gateway('g1', await folder());
  const set = (key: string, leaf: string, value: string) => shared.write({ collection: DEVICES, key, leaf }, value);
  return {
    set,
    start: () => new MetricBudget({ state: shared.state, clock: new VirtualClock(0), docsMax: 1_000, namesMax, set }),
  };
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
  // New metric names must add to the work counter, which ingestion uses to decide when to yield to the event loop. This much work makes it
  // yield about 20 times.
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

const HOUR_MS = 3_600_000;

async function receiver() {
  const shared = await gateway('g1', await folder());
  const set = (key: string, leaf: string, value: Parameters<typeof shared.write>[1]) =>
    shared.write({ collection: DEVICES, key, leaf }, value);
  let [startMs, passedMs] = [0, 0];
  const clock = { monotonicMs: () => passedMs, wallMs: () => startMs + passedMs };
  const budget = new MetricBudget({ state: shared.state, clock, docsMax: 1_000, namesMax: 100, set });
  budget.quotas.of('devices of hubs', 0).max = 16;
  const hear = (device: string, visitMs = 0, input = 'rtl_433'): void => {
    const key = `home/${device}`;
    budget.admitDevice(key, 'radio');
    set(key, INPUT_LEAF, input);
    startMs = shared.state.doc(DEVICES, key)?.leaf(INPUT_LEAF)?.stampMs ?? 0;
    set(key, SEEN_LEAF, startMs + visitMs);
  };
  return { budget, set, hear, wait: (ms: number) => (passedMs += ms) };
}

it('names a refused device, and admits it before the passers-by are evicted', async () => {
  const { budget, hear, wait } = await receiver();
  hear('parked', 120_000);
  for (const car of names('car', 15)) hear(car);
  wait(2 * HOUR_MS);
  expect(budget.surplus('home')).toEqual([]);
  expect(() => hear('freezer')).toThrow('too many devices');
  expect(budget.refused.problems()).toMatchObject([{ reason: expect.stringContaining('freezer is refused') }]);
  wait(2 * HOUR_MS);
  expect(budget.refused.problems()).toEqual([]);
  expect(budget.surplus('home', (device) => device === 'car1')).toEqual(['car0', 'car2', 'car3', 'car4']);
  expect(budget.surplus('linked')).toEqual([]);
  expect(() => hear('freezer')).not.toThrow();
});

it('waits over a year for a returning car or other firmware, and keeps what was paired or watched', async () => {
  const { budget, set, hear, wait } = await receiver();
  hear('commuter', 100 * HOUR_MS);
  hear('seasonal', 100 * HOUR_MS, 'tasmota');
  hear('trial', 0, 'tasmota');
  hear('twice', 24 * HOUR_MS);
  hear('paired', 0, 'zigbee2mqtt');
  set('home/paired', META_LEAF, { model: 'SJCGQ11LM' });
  hear('flood', 0, 'shelly-gen1');
  set('home/flood', REPORTING_LEAF, { knownMs: 0 });
  hear('pool', 24 * HOUR_MS);
  set('home/pool', REPORTING_LEAF, { knownMs: 24 * HOUR_MS });
  budget.quotas.of('devices of hubs', 0).max = 0;
  wait(380 * 24 * HOUR_MS);
  expect(budget.surplus('home')).toEqual([]);
  wait(30 * 24 * HOUR_MS);
  expect(budget.surplus('home')).toEqual(['twice', 'commuter', 'trial']);
});

it('takes no paired, switchable or long-lived device for a passer-by', async () => {
  const { budget, set, hear, wait } = await receiver();
  hear('leak', 0, 'zigbee2mqtt');
  hear('steady', 2 * HOUR_MS);
  hear('clock-set-back', -2 * HOUR_MS);
  hear('relay');
  set('home/relay', ADDRESS_LEAF, 'relay/set');
  set('home/relay', metricLeaf('relay'), false);
  hear('watch', 0, 'openmqttgateway');
  wait(1_000 * HOUR_MS);
  expect(budget.passersBy('home').map(({ device }) => device)).toEqual(['watch']);
  expect(budget.surplus('home')).toEqual([]);
  for (const name of names('field', 80)) set('home/watch', metricLeaf(name), 1);
  budget.invalidate();
  expect(budget.surplus('home')).toEqual(['watch']);
});

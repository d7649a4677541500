import { afterEach, beforeEach, expect, it } from 'vitest';
import { Site } from './site.ts';

const S = 1_000;
const machines = Object.fromEntries(
  [1, 2].flatMap((n) => ['gateway', 'broker', 'store'].map((part) => [`${part}-${n}`, `node-${n}`])),
);
const brokers = (down = '') => ['broker-1', 'broker-2'].map((id) => ({ id, isUp: id !== down }));
let site: Site;

beforeEach(async () => {
  site = await Site.start(undefined, { machines });
  site.report = { brokers: brokers() };
});

afterEach(async () => {
  await site.stop();
  expect(site.errors).toEqual([]);
});

it.each([0, 30 * S])('notifies once of a machine whose parts fail and return one by one (for %i ms)', async (forMs) => {
  await site.add({ when: 'node down', forMs });
  await site.add({ name: 'stores', when: 'store unreachable' });
  await site.pass(20 * S);
  await site.kill('gateway-2');
  await site.pass(8 * S);
  site.report = { brokers: brokers('broker-2'), storesDown: ['store-2'] };
  await site.pass(100 * S);
  site.boot('gateway-2');
  await site.pass(8 * S);
  expect(site.states).toEqual(['firing']);
  site.report = { brokers: brokers() };
  await site.pass(60 * S);
  expect(site.summaries).toEqual(['firing: node-2 is down (gateway-2 is unreachable)', 'resolved: node-2 is up again']);
});

it('names the lost quorum in the same notification', async () => {
  await site.add({ when: 'node down' });
  await site.pass(20 * S);
  site.cutOff.add('gateway-2');
  await site.kill('gateway-1');
  site.report = { brokers: brokers('broker-1') };
  await site.pass(100 * S);
  expect(site.summaries).toEqual([
    'firing: node-1 is down (gateway-1 is unreachable). The gateways have lost their quorum: gateway-2 cannot reach gateway-1',
  ]);
});

it.each([[[]], [['broker-2 acknowledges with one copy']]])(
  'reports the quorum that a silenced machine costs, after %j',
  async (singleCopy) => {
    await site.add({ when: 'node down' });
    await site.settle(site.service.silence('rule', { forMs: 3_600 * S, device: '*-1' }, 'ada'));
    site.report = { brokers: brokers(), singleCopy };
    await site.pass(40 * S);
    site.cutOff.add('gateway-2');
    await site.kill('gateway-1');
    await site.pass(60 * S);
    site.report = { brokers: brokers() };
    site.boot('gateway-1');
    site.cutOff.clear();
    await site.pass(20 * S);
    expect(site.summaries.filter((text) => /quorum|node-1/.test(text))).toEqual([
      expect.stringMatching(/^firing: The gateways have lost their quorum/),
      'resolved: The gateways have a quorum again',
    ]);
  },
);

it.each([
  ['node-2', 0],
  ['node-*', 0],
  ['node-1', 1],
])('with a silence of %s, notifies %i times of node-2', async (device, count) => {
  await site.add({ when: 'node down' });
  await site.settle(site.service.silence('rule', { forMs: 3_600 * S, device }, 'ada'));
  await site.kill('gateway-2');
  site.report = { brokers: brokers('broker-2') };
  await site.pass(60 * S);
  expect(site.sent).toHaveLength(count);
});

it.each([['store-1'], ['influx http://db']])('still reports %s, which is not on the failed machine', async (store) => {
  await site.add({ when: 'node down' });
  await site.add({ name: 'stores', when: 'store unreachable' });
  await site.pass(20 * S);
  await site.kill('gateway-2');
  site.report = { brokers: brokers('broker-2'), storesDown: ['store-2', store] };
  await site.pass(60 * S);
  expect(site.sent.map(({ when }) => when).sort()).toEqual(['node down', 'store unreachable']);
});

it('reports a broker that acknowledges with one copy, with the failed machine if there is one', async () => {
  const singleCopy = ['broker-1 acknowledges with one copy'];
  await site.add({ when: 'node down' });
  await site.pass(20 * S);
  for (const down of ['', 'broker-2']) {
    site.report = { brokers: brokers(down), singleCopy };
    await site.pass(60 * S);
    site.report = { brokers: brokers() };
    await site.pass(60 * S);
  }
  expect(site.summaries).toEqual([
    'firing: broker-1 acknowledges with one copy',
    'resolved: Messages are no longer acknowledged with one copy',
    'firing: node-2 is down (broker-2 is unreachable). broker-1 acknowledges with one copy',
    'resolved: node-2 is up again',
  ]);
});

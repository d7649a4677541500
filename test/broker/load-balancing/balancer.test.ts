import { pino } from 'pino';
import { expect, it } from 'vitest';
import { Balancer } from '../../../broker/load-balancing/balancer.ts';
import { seededRandom } from '../../../core/base/random/index.ts';
import { VirtualClock } from '../../../core/base/time/index.ts';
import { type BrokerList, HEALTH_INTERVAL_MS } from '../../../core/protocol/index.ts';
import { brokerHealth } from '../../dashboards/support/mesh.ts';

it('publishes address changes immediately and throttles weight changes', async () => {
  const clock = new VirtualClock();
  const lists: BrokerList[] = [];
  let fields = { weight: 1, urls: ['mqtt://a'] };
  const balancer = new Balancer({
    brokerId: 'b1',
    site: 'home',
    clock,
    random: seededRandom(1),
    log: pino({ level: 'silent' }),
    healths: () => [],
    publish: () => {},
    drainableClients: () => [],
    moveSessions: () => {},
    sessionsLeft: async () => ({}),
    audit: () => {},
    wasDraining: false,
    remember: async () => {},
    publishHealth: () => brokerHealth('b1', [], fields),
    publishSystem: (_topic, payload) => lists.push(JSON.parse(payload.toString())),
  });
  const pass = async (intervals: number): Promise<void> => {
    for (let second = 0; second < (intervals * HEALTH_INTERVAL_MS) / 1_000; second++) {
      fields = { ...fields, weight: second % 2 === 0 ? 0.4 : 0.6 };
      balancer.publishHealth();
      clock.advance(1_000);
      // Let the balancer schedule its next tick.
      await new Promise((resolve) => setImmediate(resolve));
    }
  };
  balancer.start();
  await pass(12);
  expect(lists.length).toBeGreaterThanOrEqual(4);
  expect(lists.length).toBeLessThanOrEqual(5);
  const before = lists.length;
  fields = { weight: 1, urls: ['mqtt://b'] };
  await pass(1);
  expect(lists[before]?.[0]).toMatchObject({ urls: ['mqtt://b'] });
  balancer.stop();
});

import { expect, it } from 'vitest';
import { shardOf } from '../../../../../core/protocol/index.ts';
import { problemsOf } from '../../../../../gateway/features/uplink/state/problems.ts';
import { clusterStatus } from '../../../../support/cluster-status.ts';

const delivery = (origin: object) => ({ origins: [{ broker: 'b', ...origin }], gaps: [] });
const HEALTHY = {
  id: 'g',
  shards: [shardOf('home', 'b')],
  brokerUp: true,
  buffer: {},
  account: {},
  delivery: delivery({ state: 'up' }),
};

it.each<[RegExp, object, object]>([
  [/^$/, {}, { replication: { state: 'single' }, links: [] }],
  [/no second copy/, {}, { replication: { state: 'single' } }],
  [/refuses devices/, {}, { replication: { state: 'stopped' } }],
  [/^$/, { shards: [] }, { isDraining: true }],
  [/stopped passing/, {}, { heardMs: -61_000 }],
  [/drained/, {}, { isDraining: true }],
  [/ENOSPC/, {}, { journalFault: 'ENOSPC' }],
  [/cannot use etcd/, { agreement: { role: 'client', driver: 'etcd', reason: 'timeout' } }, {}],
  [/not arrived/, { account: { missing: 1 } }, {}],
  [/may be lost/, { delivery: delivery({ state: 'lost', recovered: false }) }, {}],
])('reports %s', async (expected, status, health) => {
  const brokerHealth = new Map([['b', { node: 'b', heardMs: 0, links: [{}], ...health }]]);
  const site = {
    clock: { monotonicMs: () => 0 },
    config: { site: 'home', store: { driver: 'victoriametrics' } },
    readings: { brokerHealth },
  };
  expect(String(await problemsOf(site as never, { ...clusterStatus(), ...HEALTHY, ...status } as never))).toMatch(
    expected,
  );
});

import { Registry } from 'prom-client';
import { expect, it } from 'vitest';
import type { ConsensusStatus, MembershipStatus } from '../../../../core/protocol/index.ts';
import { fillMembershipMetrics } from '../../../../gateway/api/membership-metrics.ts';
import { membershipConfigSchema, withMembership } from '../../../../gateway/cluster/membership/index.ts';

const agreement: ConsensusStatus = {
  driver: 'raft',
  role: 'leader',
  leader: 'a',
  term: 2,
  revision: 3,
  members: [
    { name: 'a', role: 'voter' },
    { name: 'b', role: 'voter' },
    { name: 'new', role: 'learner' },
  ],
};
const membership: MembershipStatus = {
  port: 4_711,
  incarnation: 2,
  localHealth: 1,
  members: [
    { name: 'a', state: 'alive', incarnation: 2, forMs: 0 },
    { name: 'b', state: 'dead', incarnation: 0, forMs: 1_200, heardAgoMs: 3_000 },
  ],
  found: [{ name: 'c', address: '10.0.0.3:7400', by: 'mdns', seenAgoMs: 4 }],
  counters: { probes: 12, probesFailed: 3 },
  refused: { forged: 7 },
};

it('the consensus status includes the state of each member', () => {
  const seen = withMembership(agreement, membership);
  expect(seen.members.map(({ name, seems }) => [name, seems])).toEqual([
    ['a', 'alive'],
    ['b', 'dead'],
    ['new', undefined],
  ]);
  expect(seen.found).toEqual(membership.found);
});

it('exports metrics for states, probes and refusals', async () => {
  const registry = new Registry();
  fillMembershipMetrics(registry, membership);
  const text = await registry.metrics();
  for (const line of [
    'lattice_membership_members{state="dead"} 1',
    'lattice_membership_members{state="suspect"} 0',
    'lattice_membership_found 1',
    'lattice_membership_local_health 1',
    'lattice_membership_probes_failed_total 3',
    'lattice_membership_refused_total{reason="forged"} 7',
  ]) {
    expect(text).toContain(line);
  }
});

it('the configuration has defaults, and locates its errors', () => {
  expect(membershipConfigSchema.parse({})).toMatchObject({ probePeriodMs: 250, discovery: { mdns: false, seeds: [] } });
  const paths = (config: object) =>
    membershipConfigSchema.safeParse(config).error?.issues.map(({ path }) => path.join('.'));
  expect(paths({ pingTimeoutMs: 200 })).toEqual(['pingTimeoutMs']);
  expect(paths({ listen: { port: 70_000 }, discovery: { seeds: [{ host: '' }] } })?.toSorted()).toEqual([
    'discovery.seeds.0.host',
    'discovery.seeds.0.port',
    'listen.port',
  ]);
  expect(membershipConfigSchema.safeParse({ probePeriod: 1 }).success).toBe(false);
});

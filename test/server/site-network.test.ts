import { expect, it } from 'vitest';
import { type Reported, siteNetwork } from '../../server/site-network.ts';

const nodes = (...reports: Reported[1][]): Reported[] =>
  reports.map((report, at) => [
    { number: at + 1, revision: 0, hostname: '', host: `10.0.0.${at + 1}`, roles: ['broker'], keyPin: '' },
    report,
  ]);

it('gives out the floating address while any reachable node is on its subnet', () => {
  const off = { isFloatingOffSubnet: true };
  expect(siteNetwork('10.1.0.9', nodes(off, {})).given[0]).toBe('10.1.0.9');
  expect(siteNetwork('10.1.0.9', nodes(off, undefined))).toMatchObject({
    given: ['10.0.0.1', '10.0.0.2'],
    findings: [{ code: 'FLOATING_ADDRESS' }],
  });
});

it('reports a running node that a peer cannot reach', () => {
  for (const own of [{}, undefined]) {
    expect(siteNetwork(undefined, nodes(own, { cannotReach: ['node-1'] })).findings).toEqual([
      {
        code: 'NODE_UNREACHABLE',
        reason: expect.stringContaining('node-2 cannot reach it at 10.0.0.1.'),
        subject: { aspect: 'one-way', node: 'node-1' },
        values: { host: '10.0.0.1', peers: 'node-2' },
      },
    ]);
  }
});

import { expect, it } from 'vitest';
import { HealthChecks } from '../../server/health-checks.ts';

const [PLUG, NODE, FLOATING, BALANCER] = ['192.0.2.50', '192.0.2.11', '192.0.2.10', '192.0.2.2'];

it.each([
  ["a plug at the node's own address", PLUG, NODE, false],
  ['a plug at the floating address', PLUG, FLOATING, true],
  ['a plug behind the balancer', BALANCER, NODE, true],
  ['an IPv4-mapped address', `::ffff:${PLUG}`, `::ffff:${FLOATING}`, true],
  ['a client in the process', 'in-process', undefined, false],
])('knows whether %s is directed to another node', (_, address, localAddress, expected) => {
  const checks = new HealthChecks();
  for (const checker of [`floating ${FLOATING}`, `balancer ${BALANCER}`, `balancer ${NODE}`] as const)
    checks.note(checker, 0);
  expect(checks.isDirected(address, localAddress, 2_000)).toBe(expected);
  expect(checks.isDirected(address, localAddress, 6_000)).toBe(false);
});

it('forgets the oldest of too many checkers', () => {
  const checks = new HealthChecks();
  for (let host = 0; host <= 100; host++) checks.note(`balancer 192.0.2.${host}`, 0);
  expect(['192.0.2.0', '192.0.2.1'].map((address) => checks.isDirected(address, NODE, 0))).toEqual([false, true]);
});

import { expect, it } from 'vitest';
import type { Rule } from '../../../../gateway/features/alerts/core/index.ts';
import { Role } from '../../../../gateway/features/alerts/role.ts';

it('covers the devices of a lagging peer, unless it has handed over its shards', () => {
  const own = { gateway: 'gateway-1', role: 'alone', currentShards: [], hasHandedOver: false };
  const lagging = { ...own, gateway: 'gateway-2' };
  const role = new Role({
    site: 'home',
    gateway: own.gateway,
    names: { ownName: (name: string) => name },
    fallback: { mode: 'alone' },
    reports: { fresh: () => [own, lagging] },
  } as never);
  const isMine = () => role.isMine({ condition: { kind: 'threshold' } } as Rule, 'freezer');
  expect(isMine()).toBe(true);
  own.hasHandedOver = true;
  expect(isMine()).toBe(false);
  [own.hasHandedOver, lagging.hasHandedOver] = [false, true];
  expect(isMine()).toBe(true);
});

import { expect, it, onTestFinished } from 'vitest';
import type { Rule } from '../../../../../gateway/features/alerts/core/index.ts';
import { Role } from '../../../../../gateway/features/alerts/engine/role.ts';
import { Site } from '../site.ts';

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

it('waits for the last-seen times that it missed, if it takes over after its disk was failing', async () => {
  const site = await Site.start(['gateway-1', 'gateway-2']);
  onTestFinished(() => site.stop());
  for (const device of ['alive', 'dead']) site.send(device, { temperature: 1 });
  await site.add({ when: 'silent', forMs: 20_000 });
  site.report = { hasHandedOver: true };
  await site.pass(18_000);
  await site.kill('gateway-1');
  site.report = {};
  await site.pass(12_000);
  site.send('alive', { temperature: 1 });
  await site.pass(16_000);
  expect(site.summaries).toEqual([expect.stringMatching(/^firing: dead/)]);
});

import { pino } from 'pino';
import { expect, test } from 'vitest';
import { systemClock as clock } from '../../../../core/base/time/index.ts';
import { lockKey } from '../../../../gateway/cluster/transactions/index.ts';
import { Rollouts, type RolloutsOptions } from '../../../../gateway/devices/rollouts/index.ts';
import { createRollout, readRollouts } from '../../../../gateway/devices/rollouts/records.ts';
import { MemorySite, memoryCoordinator } from '../../../support/memory-site.ts';

test('halting waits for a multi-site change, without constantly polling the group', async () => {
  const site = new MemorySite();
  let calls = 0;
  // Adds the latency of a fast disk.
  const group = memoryCoordinator(site, async () => {
    calls += 1;
    await new Promise((resolve) => setTimeout(resolve, 1));
  });
  const { id } = await createRollout(group, {
    name: 'pump',
    version: 2,
    devices: ['a/one'],
    waves: [1],
    failingMax: 0,
    patienceMs: 1_000,
    by: 'ann',
    startedAtMs: 1,
  });
  const key = (await readRollouts(group))[0]?.found.key as string;
  const lock = { op: 'put', key: lockKey(key), value: 'a transaction' } as const;
  site.transact({ compare: [], success: [lock], failure: [] });
  const outcomeOf = () => ({ is: 'waiting' }) as const;
  const sites = { groups: new Map() };
  const rollouts = new Rollouts({
    group,
    clock,
    log: pino({ level: 'silent' }),
    outcomeOf,
    sites,
  } as unknown as RolloutsOptions);
  calls = 0;
  const halted = rollouts.halt(id, 'ben');
  await new Promise((resolve) => setTimeout(resolve, 500));
  const asked = calls;
  site.transact({ compare: [], success: [{ op: 'delete', range: { key: lock.key } }], failure: [] });
  expect((await halted).phase).toBe('halting');
  expect(asked).toBeLessThan(20);
});

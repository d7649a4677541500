import { pino } from 'pino';
import { expect, it } from 'vitest';
import { systemClock as clock } from '../../../../core/time/index.ts';
import { Rollouts, type RolloutsOptions } from '../../../../gateway/devices/rollouts/index.ts';
import { createRollout, readRollouts, saveProgress } from '../../../../gateway/devices/rollouts/records.ts';
import { MemorySite, memoryCoordinator } from '../../../support/memory-site.ts';

it('resumes no roll-out while another of the same program is in progress', async () => {
  const group = memoryCoordinator(new MemorySite());
  const rollouts = new Rollouts({
    group,
    clock,
    log: pino({ level: 'silent' }),
    sites: { groups: new Map() },
    outcomeOf: () => ({ is: 'waiting' }),
  } as unknown as RolloutsOptions);
  const begin = (version: number) =>
    createRollout(group, {
      name: 'shim',
      version,
      devices: ['home/pump'],
      waves: [1],
      failingMax: 0,
      patienceMs: 1_000,
      by: 'ann',
      startedAtMs: version,
    });
  const end = async (id: string, phase: 'halted' | 'done'): Promise<void> => {
    const rollout = (await readRollouts(group)).find(({ plan }) => plan.id === id)!;
    await saveProgress(group, rollout, { ...rollout.progress, phase });
  };
  const old = await begin(7);
  await end(old.id, 'halted');
  const next = await begin(8);
  await expect(rollouts.resume(old.id)).rejects.toMatchObject({ code: 'ROLLOUT_BUSY' });

  await end(next.id, 'halted');
  // Only one of several concurrent attempts succeeds.
  const both = await Promise.allSettled([rollouts.resume(old.id), rollouts.resume(next.id), begin(9)]);
  expect(both.map(({ status }) => status).toSorted()).toEqual(['fulfilled', 'rejected', 'rejected']);
});

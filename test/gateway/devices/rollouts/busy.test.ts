import { pino } from 'pino';
import { expect, it } from 'vitest';
import { systemClock as clock } from '../../../../core/base/time/index.ts';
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

it('lets a later program replace a rollout only if it goes to all of its devices', async () => {
  const group = memoryCoordinator(new MemorySite());
  const plan = { waves: [1], failingMax: 0, patienceMs: 1_000, by: 'ann' };
  const begin = (name: string, version: number, devices: string[]) =>
    createRollout(group, { ...plan, name, version, devices, startedAtMs: version });
  await begin('_app.fan', 1, ['home/a', 'home/b']);
  await begin('_app.fan', 2, ['home/c']);
  await begin('shim', 3, ['home/a']);
  await expect(begin('_app.pump', 4, ['home/b'])).rejects.toMatchObject({ code: 'ROLLOUT_BUSY' });
  await begin('_app.pump', 5, ['home/b', 'home/a']);
  expect(
    (await readRollouts(group)).map(({ plan, progress }) => `${plan.id} ${progress.reason ?? progress.phase}`),
  ).toEqual(['fan-1 Replaced by pump-5.', 'fan-2 telling', 'shim-3 telling', 'pump-5 telling']);
});

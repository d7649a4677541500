import { pino } from 'pino';
import { expect, it, onTestFinished } from 'vitest';
import { LatticeError } from '../../../../core/base/errors/index.ts';
import { systemClock as clock } from '../../../../core/base/time/index.ts';
import type { Sites } from '../../../../gateway/devices/multi-site/index.ts';
import { FIRST_PROGRESS, halted } from '../../../../gateway/devices/rollouts/core/index.ts';
import { createRollout, readRollouts, saveProgress } from '../../../../gateway/devices/rollouts/records.ts';
import { RolloutRunner } from '../../../../gateway/devices/rollouts/runner.ts';
import { eventually } from '../../../support/eventually.ts';
import { MemorySite, memoryCoordinator } from '../../../support/memory-site.ts';

it('halts at the sites that can be reached, and at the others when they are back', async () => {
  const group = memoryCoordinator(new MemorySite());
  await createRollout(group, {
    name: 'shim',
    version: 7,
    devices: ['south/pump', 'north/pump'],
    waves: [2],
    failingMax: 0,
    patienceMs: 60_000,
    by: 'ann',
    startedAtMs: 1,
  });
  const read = async () => (await readRollouts(group))[0]!;
  await saveProgress(group, await read(), halted({ ...FIRST_PROGRESS, phase: 'watching' }, 'Halted by ann.'));

  let isSouthAway = true;
  const desired = new Map<string, unknown>();
  const rollOut = async (changes: Parameters<Sites['rollOut']>[0]): Promise<void> => {
    if (isSouthAway && changes.some(({ site }) => site === 'south')) {
      throw new LatticeError('TRANSACTION_ABORTED', 'south cannot be read.');
    }
    for (const { site, device, settings } of changes) desired.set(`${site}/${device}`, settings['release']);
  };
  const runner = new RolloutRunner({
    group,
    clock,
    log: pino({ level: 'silent' }),
    scope: 'north/rollouts',
    pollMs: 5,
    onLeadership: (listener) => {
      listener(1);
      return () => {};
    },
    sites: { rollOut } as unknown as Pick<Sites, 'rollOut'>,
    addresses: async () => [],
    outcomeOf: () => ({ is: 'waiting' }),
    isOffline: () => false,
  });
  runner.start();
  onTestFinished(() => runner.stop());

  await eventually(() => expect(Object.fromEntries(desired)).toEqual({ 'north/pump': ['keep'] }));
  expect((await read()).progress.phase).toBe('halting');
  isSouthAway = false;
  await eventually(async () => expect((await read()).progress.phase).toBe('halted'));
  expect(desired.get('south/pump')).toEqual(['keep']);
});

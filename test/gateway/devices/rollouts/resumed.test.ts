import { pino } from 'pino';
import { expect, it, onTestFinished } from 'vitest';
import { systemClock as clock } from '../../../../core/base/time/index.ts';
import type { Sites } from '../../../../gateway/devices/multi-site/index.ts';
import { FIRST_PROGRESS, isOver } from '../../../../gateway/devices/rollouts/core/index.ts';
import { createRollout, readRollouts, saveProgress } from '../../../../gateway/devices/rollouts/records.ts';
import { RolloutRunner } from '../../../../gateway/devices/rollouts/runner.ts';
import { eventually } from '../../../support/eventually.ts';
import { MemorySite, memoryCoordinator } from '../../../support/memory-site.ts';

it('goes on counting devices that the release has silenced, also after it was resumed', async () => {
  const group = memoryCoordinator(new MemorySite());
  const devices = Array.from({ length: 12 }, (_, at) => `home/pump-${at}`);
  await createRollout(group, {
    name: 'shim',
    version: 7,
    devices,
    waves: [4, 8, 12],
    failingMax: 0.25,
    patienceMs: 100,
    by: 'ann',
    startedAtMs: 1,
  });
  const read = async () => (await readRollouts(group))[0]!;
  await saveProgress(group, await read(), { ...FIRST_PROGRESS, attempt: 2 });

  // These devices are online when notified, and then go silent.
  const silenced = new Set(['home/pump-0', 'home/pump-4', 'home/pump-5']);
  const toldAt = new Map<string, number>();
  let changes = 0;
  const rollOut = async (told: Parameters<Sites['rollOut']>[0]): Promise<void> => {
    changes++;
    for (const { site, device } of told) {
      const key = `${site}/${device}`;
      toldAt.set(key, toldAt.get(key) ?? changes);
    }
  };
  const runner = new RolloutRunner({
    group,
    clock,
    log: pino({ level: 'silent' }),
    scope: 'home/rollouts',
    pollMs: 5,
    onLeadership: (listener) => {
      listener(1);
      return () => {};
    },
    sites: { rollOut } as unknown as Pick<Sites, 'rollOut'>,
    addresses: async () => ['http://gateway-1'],
    outcomeOf: (device) => ({ is: toldAt.has(device) && !silenced.has(device) ? 'updated' : 'waiting' }),
    isOffline: (device) => silenced.has(device) && (toldAt.get(device) ?? changes) < changes,
  });
  runner.start();
  onTestFinished(() => runner.stop());

  const { progress } = await eventually(async () => {
    const now = await read();
    expect(isOver(now.progress)).toBe(true);
    return now;
  });
  expect(progress).toMatchObject({
    phase: 'halted',
    wave: 1,
    reason: expect.stringContaining('3 of 8 devices failed'),
  });
});

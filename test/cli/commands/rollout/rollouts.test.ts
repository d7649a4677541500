import { expect, it } from 'vitest';
import { textOf } from '../../../../cli/commands/rollout/rollouts.ts';

it.each([
  ['done', 0, 'done.'],
  ['done', 1, 'done, but it has FAILED on 1 device.'],
  ['halted', 1, 'HALTED.'],
])('heads a rollout that is %s with %i failed', (phase, failed, text) => {
  const waves = [{ devices: 1, updated: 1 - failed, failed, away: 0, waiting: 0 }];
  const view = { id: 'fan-2', name: '_app.fan', version: 2, phase, wave: 1, waves, failures: [], pending: [] };
  expect(textOf(view).split('\n')[0]).toBe(`fan-2: fan@2 ${text}`);
});

it.each([
  ['waiting', { devices: 0 }, 'has updated 0 devices, and waits for 1 device.'],
  ['waiting', { devices: 2, updated: 1, away: 1 }, 'has updated 1 device, and waits for 2 devices.'],
  ['done', { devices: 2, updated: 1, away: 1 }, 'done except for 1 offline.'],
  ['done', { devices: 0 }, 'ended without updating a device. See `lattice deployment list`.'],
])('claims no more than a rollout that is %s with %j has done', (phase, counts, text) => {
  const waves = [{ updated: 0, failed: 0, away: 0, waiting: 0, ...counts }];
  const view = { id: 'fan-2', name: '_app.fan', version: 2, phase, wave: 1, waves, failures: [], pending: [] };
  expect(textOf({ ...view, absent: Number(phase === 'waiting') }).split('\n')[0]).toBe(`fan-2: fan@2 ${text}`);
});

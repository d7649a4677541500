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

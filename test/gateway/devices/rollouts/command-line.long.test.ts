import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import type { RolloutView } from '../../../../core/operations/updates.ts';
import type { GatewayStatus } from '../../../../core/protocol/index.ts';
import { eventually } from '../../../support/eventually.ts';
import { useFastClock } from '../../../support/fast-clock.ts';
import { lattice } from '../../../support/mesh.ts';
import { UpdatingSite } from './updating-site.ts';

useFastClock();

it('is started, halted and resumed from the command line', async () => {
  const site = await UpdatingSite.start(1);
  await site.fleet(4, { withinMs: 600_000, faults: [{ version: 1, kind: 'silent' }] });
  const run = (command: string, ...args: string[]) => lattice(...command.split(' '), ...args, '--data', site.data);
  const file = join(site.data, 'shim.mjs');
  await writeFile(file, 'a release');
  expect(await run('artifact put shim', file)).toMatchObject({ code: 0, stderr: '' });

  const started = await run('rollout start shim --device pump-* --waves 50% --json');
  const { id, waves } = JSON.parse(started.stdout) as RolloutView;
  expect([id, ...waves.map(({ devices }) => devices)]).toEqual(['shim-1', 2, 2]);
  const busy = await run('rollout start shim');
  expect(busy).toMatchObject({ code: 1, stderr: expect.stringContaining('ROLLOUT_BUSY') });
  expect(await run('artifact rm shim@1')).toMatchObject({ code: 1, stderr: expect.stringContaining('ROLLOUT_BUSY') });
  expect(await run('rollout halt', id)).toMatchObject({ code: 0 });
  expect(await site.ended(id)).toMatchObject({ phase: 'halted' });

  const status = await run('rollout status');
  expect(status.code).toBe(1);
  expect(status.stdout).toMatch(
    /^shim-1: shim@1 HALTED\. Halted by ann\.\nWAVE +DEVICES +UPDATED.*\n1 \* +2 +0 +0 +0 +2\n/,
  );
  expect(await run('rollout halt shim-9')).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('ROLLOUT_UNKNOWN'),
  });
  const resumed = await run('rollout resume shim-1 --json');
  expect(JSON.parse(resumed.stdout)).toMatchObject({ phase: expect.stringMatching(/telling|watching/), wave: 1 });

  const codes = async () => ((await site.ask('/status')) as GatewayStatus).problems?.map(({ code }) => code);
  await site.ask('/rollouts/shim-1/halt', {});
  await site.ended(id);
  await eventually(async () => expect(await codes()).toContain('ROLLOUT_HALTED'));
  await site.ask('/artifacts/releases/shim/1/remove', {});
  await eventually(async () => expect(await codes()).not.toContain('ROLLOUT_HALTED'));
});

import { once } from 'node:events';
import { expect, it, onTestFinished, vi } from 'vitest';
import { StoreMaintenance } from '../../../gateway/jobs/rollups/index.ts';
import { eventually } from '../../support/eventually.ts';
import { TestCommand, TestNode } from '../../support/in-process/index.ts';

it('shows the progress of a run, and with --wait starts another after it', async () => {
  const gate = Promise.withResolvers<void>();
  let runs = 0;
  const spy = vi.spyOn(StoreMaintenance.prototype, 'rollupJob').mockReturnValue({
    name: 'rollups',
    schedule: '0 0 29 2 *',
    async run({ progress }) {
      progress?.(3, 40, 'days');
      await gate.promise;
      return `run ${++runs}`;
    },
  });
  const node = await TestNode.prepare();
  onTestFinished(async () => {
    gate.resolve();
    spy.mockRestore();
    await node.destroy();
  });
  await node.up();
  await eventually(() => expect(node.cli('jobs run rollups --timeout-s 1')).rejects.toThrow('JOB_RUNNING'), 60_000);
  const waiting = new TestCommand(['jobs', 'run', 'rollups', '--wait', '--data', node.dataDir]);
  expect(await once(waiting, 'stderr')).toEqual(['rollups: 3 of 40 days\n']);
  expect(await node.cli('jobs')).toMatch(/^rollups .* running .* 3 of 40 days$/m);
  gate.resolve();
  expect(await waiting.ended).toMatchObject({ code: 0, stdout: expect.stringContaining('run 2') });
});

import { setImmediate } from 'node:timers/promises';
import { expect, it, onTestFinished, vi } from 'vitest';
import { historyDocOf } from '../../../../../gateway/features/uplink/history/doc.ts';
import { HistorySource } from '../../../../../gateway/features/uplink/history/source.ts';
import { eventually } from '../../../../support/eventually.ts';
import { startNode } from '../../../../support/hub.ts';
import { memoryLog } from '../../../edits/memory-log.ts';

it('asks once for a comparison after an edit that it learns of late', async () => {
  const [{ site }, edits] = [await startNode({ sources: [], config: { uplink: {} } }), memoryLog('home')];
  const learn = (agoMs: number, fromMs: number) =>
    edits.add({ kind: 'delete', devices: ['a'], summary: '', atMs: Date.now() - agoMs, fromMs, toMs: 9 }, 'other');
  await learn(7_200_000, 1);
  const context = { id: 'id', connectedMs: 0, source() {} };
  const source = new HistorySource(
    Object.create(site, { fleet: { value: { edits, state: site.state } } }),
    context as never,
  );
  onTestFinished(() => source.stop());
  const recheck = vi.spyOn(source, 'recheck');
  await learn(3_600_000, 2);
  await source.next(100);
  await learn(0, 3);
  await source.next(100);
  expect(recheck.mock.calls).toEqual([[[2, 9]]]);
});

it("wakes for a node's request, but not for a saved position", async () => {
  const { site } = await startNode({ sources: [], config: { uplink: {} } });
  // Each pass of the source's loop reads the branch, so the calls of `get` count the passes.
  const get = vi.fn();
  const source = new HistorySource(
    site,
    Object.defineProperty({ id: 'id', connectedMs: 0 }, 'branch', { get }) as never,
  );
  onTestFinished(() => source.stop());
  await source.start();
  await eventually(() => expect(get).toHaveBeenCalled());
  get.mockClear();
  historyDocOf(site).write('=position.a', 1);
  await setImmediate();
  expect(get).not.toHaveBeenCalled();
  source.noteChanged();
  await setImmediate();
  expect(get).toHaveBeenCalled();
});

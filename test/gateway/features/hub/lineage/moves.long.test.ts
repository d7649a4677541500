import { expect, it, onTestFinished, vi } from 'vitest';
import type { Span } from '../../../../../core/base/time/index.ts';
import { HOUR_MS } from '../../../../../core/base/time/units.ts';
import { keyOf, type Task } from '../../../../../core/hub/history.ts';
import type { Point } from '../../../../../core/protocol/index.ts';
import { Archive } from '../../../../../gateway/archive/archive.ts';
import { State } from '../../../../../gateway/cluster/crdt/core/index.ts';
import { JsonDoc } from '../../../../../gateway/cluster/crdt/index.ts';
import { type Caller, HistoryTasks } from '../../../../../gateway/features/hub/history/tasks.ts';
import { Moves } from '../../../../../gateway/features/hub/lineage/moves.ts';
import { startEmbedded } from '../../../../store/servers.ts';
import { pairOf, reading, START_MS } from '../history/pair.ts';

const span: Span = [START_MS, START_MS + HOUR_MS];
const MERGE: Task = {
  type: 'edit',
  id: '1',
  isRepeated: false,
  edit: { kind: 'merge', from: 'a', to: 'b', atMs: START_MS + 100 },
};
const at = (device: string, ms: number, t: number): Point => reading(device, START_MS + ms, { t });

async function hubWith(stored: Point[], more: Partial<Caller> = {}) {
  const server = await startEmbedded();
  onTestFinished(async () => void (await server.stop()));
  const engine = { driver: 'embedded', url: server.url } as const;
  const { hub, caller, expectAtHub } = await pairOf(engine, engine);
  const tasks = new HistoryTasks({ store: hub.config, copies: [] }, hub.store, hub.clock);
  onTestFinished(() => tasks.close());
  const state = new State({ replica: 'hub/a', stampMs: Date.now });
  const doc = new JsonDoc({ state, write: (place, value) => void state.write(place, value) }, 'sites', 'shop');
  await hub.write(stored);
  function run(task: Task, points: Point[] = []) {
    const ownership = { foreign: [], shared: [span], moves: new Moves(doc, 'first', async () => {}) };
    return tasks.run({ ...caller, ownership, ...more }, { task, token: 1, isNumeric: false }, points);
  }
  return { run, write: hub.write, holds: expectAtHub };
}

it.each([true, false])('reports a move only if it is applied: %s', async (isApplied) => {
  const onMoved = vi.fn();
  const hub = await hubWith([at('a', 0, 1)], { onMoved, beforeEdit: async () => isApplied });
  await hub.run(MERGE);
  expect(onMoved).toHaveBeenCalledTimes(Number(isApplied));
});

it("deletes a reading from a lost merge, but not the other device's at the same time", async () => {
  const [deleted, own, later] = [[at('a', 0, 1), at('a', 1, 2)], [at('b', 0, 7), at('b', 2, 8)], at('b', 200, 9)];
  const hub = await hubWith([...deleted, ...own]);
  await hub.run(MERGE);
  await hub.write([later]);
  await hub.run({ type: 'align', moves: [] });
  const listed = [...deleted, at('a', 2, 3), at('a', 200, 4)];
  for (const _ of ['first', 'repeated']) {
    await hub.run({ type: 'prune', span, suspects: listed.map((one) => [keyOf(one, false), 0, false]) });
    await hub.holds([...own, later]);
  }
});

it.each([
  { name: 'among its own readings', ms: 5 },
  { name: 'over a moved reading', ms: 1 },
  { name: 'before its own readings', ms: -HOUR_MS },
])("keeps a backdated reading that reached a lost merge's target $name", async ({ ms }) => {
  const [kept, backdated] = [[at('a', -2 * HOUR_MS, 1), at('b', 0, 7)], at('b', ms, 9)];
  const hub = await hubWith([...kept, at('a', 1, 2)]);
  await hub.run(MERGE);
  await hub.write([backdated]);
  await hub.run({ type: 'align', moves: [] });
  await hub.run({
    type: 'prune',
    span: [START_MS - HOUR_MS, span[1]],
    suspects: [1, ms].map((each) => [keyOf(at('a', each, 0), false), 0, false]),
  });
  await hub.holds([...kept, backdated]);
});

it("keeps a lost merge's source when the target's reading of the same time is deleted", async () => {
  const kept = [at('a', -HOUR_MS, 1), at('b', 0, 7)];
  const hub = await hubWith(kept);
  await hub.run(MERGE);
  await hub.run({ type: 'align', moves: [] });
  const key = keyOf(at('b', -HOUR_MS, 0), false);
  await hub.run({ type: 'prune', span: [START_MS - HOUR_MS, START_MS], suspects: [[key, 0, false]] });
  await hub.holds(kept);
});

it('parts a lost merge of devices that had the same value at the same time', async () => {
  const [resent, own] = [[at('a', 0, 4), at('a', 1, 4)], at('b', 0, 4)];
  const hub = await hubWith([...resent, own]);
  await hub.run(MERGE);
  await hub.run({ type: 'align', moves: [] });
  await hub.run({ type: 'write', span, isOrdered: true }, resent);
  await hub.holds([...resent, own]);
});

it('marks the readings only once for a merge that has to wait', async () => {
  const beforeEdit = vi.fn().mockRejectedValue(new Error('no room'));
  const stored = [at('a', -HOUR_MS, 1), at('b', 0, 7)];
  const hub = await hubWith(stored, { beforeEdit });
  await expect(hub.run(MERGE)).rejects.toThrow('no room');
  const read = vi.spyOn(Archive.prototype, 'read');
  onTestFinished(() => read.mockRestore());
  await expect(hub.run(MERGE)).rejects.toThrow('no room');
  expect(read).not.toHaveBeenCalled();
  beforeEdit.mockResolvedValue(true);
  await hub.run(MERGE);
  await hub.run({ type: 'align', moves: [] });
  await hub.holds(stored);
});

it('parts a merge that came back, was interrupted and is lost again', async () => {
  const [resent, own] = [at('a', 1, 4), at('b', 0, 7)];
  const hub = await hubWith([resent, own]);
  for (const copies of [[], [at('b', 1, 4)]]) {
    await hub.write([own, ...copies]);
    await hub.run(MERGE);
    await hub.run({ type: 'align', moves: [] });
    await hub.run({ type: 'write', span, isOrdered: true }, [resent]);
    await hub.holds([resent, own]);
  }
});

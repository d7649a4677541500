import { expect, it, onTestFinished, vi } from 'vitest';
import { VirtualClock } from '../../../../core/base/time/index.ts';
import { StateStore } from '../../../../gateway/cluster/crdt/storage/index.ts';
import { eventually } from '../../../support/eventually.ts';
import { folder, gateway } from './gateways.ts';

it.each([
  ['device', 1, 0],
  ['device', undefined, 1],
  ['settings', 1, 1],
])("saves a peer's write to %s (%s) with %i prompt disk writes", async (collection, value, writes) => {
  const clock = new VirtualClock(Date.now());
  const writer = await gateway('a', await folder());
  const reader = await gateway('b', await folder(), { clock, lazyCollections: ['device'] });
  const ticking = async (work: Promise<void>): Promise<void> => {
    const ticks = setInterval(() => clock.advance(20), 1);
    await work.finally(() => clearInterval(ticks));
  };
  const push = (next: number | undefined): void => {
    const from = reader.state.counterOf(writer.state.replica) === 0 ? new Map() : writer.state.vector();
    writer.write({ collection, key: 'north/d1', leaf: '=v' }, next);
    reader.receive('a', { type: 'delta', delta: writer.state.since(from) });
  };
  onTestFinished(() => ticking(reader.stop()));
  reader.setPeers(['a'], ['a']);
  push(0);
  await ticking(reader.flushed(Number.POSITIVE_INFINITY));
  clock.advance(10);
  await writer.flushed(60_000);

  const append = vi.spyOn(StateStore.prototype, 'append');
  onTestFinished(() => append.mockRestore());
  const saves = (): number =>
    append.mock.contexts.filter((store) => (store as StateStore).state === reader.state).length;
  push(value);
  clock.advance(1_000);
  await new Promise(setImmediate);
  expect(saves()).toBe(writes);
  clock.advance(5_000);
  await eventually(() => {
    clock.advance(100);
    expect(saves()).toBe(1);
  });
});

it('saves the first write after a quiet period at once, and batches the next ones', async () => {
  const clock = new VirtualClock(Date.now());
  const shared = await gateway('a', await folder(), { clock, flushIntervalMs: 50 });
  const append = vi.spyOn(StateStore.prototype, 'append');
  onTestFinished(() => append.mockRestore());
  const savesIn = async (durationMs: number, value: number) => {
    append.mockClear();
    shared.write({ collection: 'settings', key: 'north/d1', leaf: '=v' }, value);
    clock.advance(durationMs);
    await new Promise(setImmediate);
    await Promise.all(append.mock.results.map((result) => result.value));
    await new Promise(setImmediate);
    return append.mock.calls.length;
  };
  await savesIn(50, 1);
  clock.advance(1_000);
  expect([await savesIn(1, 2), await savesIn(49, 3), await savesIn(1, 4)]).toEqual([1, 0, 1]);
});

it('writes nothing to disk until `beforeSave` resolves', async () => {
  const synced = Promise.withResolvers<void>();
  const beforeSave = vi.fn(() => synced.promise);
  const append = vi.spyOn(StateStore.prototype, 'append');
  onTestFinished(() => append.mockRestore());
  const shared = await gateway('a', await folder(), { beforeSave });
  await eventually(() => expect(beforeSave).toHaveBeenCalled());
  expect(append).not.toHaveBeenCalled();
  synced.resolve();
  await shared.flushed(60_000);
  expect(append).toHaveBeenCalled();
});

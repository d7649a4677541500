import { expect, onTestFinished, test } from 'vitest';
import { LatticeError } from '../../../../../core/base/errors/index.ts';
import { VirtualClock } from '../../../../../core/base/time/index.ts';
import { type FollowDeps, type Followed, follow } from '../../../../../gateway/cluster/coordination/index.ts';
import { MemoryCoordinator, MemoryStore } from '../../../../support/memory-coordinator.ts';

function bench() {
  const clock = new VirtualClock(0);
  const stopped = new AbortController();
  onTestFinished(() => stopped.abort());
  const newStore = () => new MemoryCoordinator(new MemoryStore(clock));
  const engine = { kv: newStore(), hasQuorum: false, watch: new AbortController() };
  const down = new LatticeError('COORDINATION_UNAVAILABLE', 'Down.');
  const group: FollowDeps['group'] = {
    range: (range, options) =>
      engine.hasQuorum || options?.consistency ? engine.kv.range(range) : Promise.reject(down),
    async *watch(range, options) {
      engine.watch = new AbortController();
      yield* engine.kv.watch(range, { ...options, signal: AbortSignal.any([options.signal, engine.watch.signal]) });
      throw down;
    },
  };
  const calls: string[] = [];
  const note = (state: string) => (keys: Followed) =>
    calls.push([state, ...keys.changed.map((key) => `${key}=${keys.records.get(key)?.value}`)].join(' '));
  const on = { unloaded: () => calls.push('unloaded'), saved: note('saved'), current: note('current') };
  const next = async (): Promise<string[]> => {
    clock.advance(500);
    for (let turn = 0; turn < 10; turn++) await new Promise(setImmediate);
    return calls.splice(0);
  };
  return { engine, newStore, next, start: () => void follow({ group, clock }, { prefix: 'k' }, stopped.signal, on) };
}

test('does not take an empty local copy for an empty range', async () => {
  const { engine, start, next } = bench();
  start();
  expect(await next()).toEqual(['unloaded']);
  engine.hasQuorum = true;
  expect(await next()).toEqual(['current']);
});

test('starts from the saved copy, follows changes, and reloads an engine that went back', async () => {
  const { engine, newStore, start, next } = bench();
  await engine.kv.put('k1', 'a');
  start();
  expect(await next()).toEqual(['saved k1=a', 'saved']);
  engine.hasQuorum = true;
  expect(await next()).toEqual(['current']);
  await engine.kv.put('k2', 'b');
  expect(await next()).toEqual(['current k2=b']);
  engine.kv = newStore();
  await engine.kv.put('k1', 'other');
  engine.watch.abort();
  expect(await next()).toEqual(['saved']);
  expect(await next()).toEqual(['current k1=other k2=undefined']);
  await engine.kv.delete({ key: 'k1' });
  expect(await next()).toEqual(['current k1=undefined']);
});

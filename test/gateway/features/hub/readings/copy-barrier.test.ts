import { setImmediate } from 'node:timers/promises';
import { expect, it, vi } from 'vitest';
import { VirtualClock } from '../../../../../core/base/time/index.ts';
import { State } from '../../../../../gateway/cluster/crdt/core/index.ts';
import { type BarrierOptions, copyBarrier } from '../../../../../gateway/features/hub/readings/copy-barrier.ts';

it('waits for the queue of every node that has one, until that node is removed', async () => {
  const clock = new VirtualClock();
  const state = new State({ replica: 'hub/a', stampMs: () => clock.wallMs() });
  const shared: BarrierOptions['shared'] = { state, write: (place, value) => void state.write(place, value) };
  const [peers, isUp, { signal }] = [['a', 'plain', 'b'], vi.fn(() => true), new AbortController()];
  const start = (id: string, queue?: BarrierOptions['queue']) =>
    copyBarrier({ id, shared, queue, peers: () => peers, isUp, clock, signal });
  let delivered = Promise.withResolvers<void>();
  const drained = start('a', { drained: async () => {} });
  start('b', { drained: () => delivered.promise });
  start('plain');
  async function after(ms: number): Promise<string> {
    await setImmediate();
    clock.advance(ms);
    return setImmediate('waiting');
  }

  const first = drained();
  expect(await Promise.race([first, after(1_000)])).toBe('waiting');
  delivered.resolve();
  expect(await Promise.race([first, after(1_000)])).toBeUndefined();

  delivered = Promise.withResolvers();
  await expect(Promise.race([drained(), after(60_000)])).rejects.toThrow('b may still hold');
  isUp.mockReturnValue(false);
  await expect(drained()).rejects.toThrow('b may still hold');
  peers.pop();
  await drained();
});

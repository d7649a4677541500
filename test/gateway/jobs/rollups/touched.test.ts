import { pino } from 'pino';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { VirtualClock } from '../../../../core/base/time/index.ts';
import { claimFence } from '../../../../gateway/cluster/coordination/index.ts';
import { addTouched, readPending, savePending, takeTouched } from '../../../../gateway/jobs/rollups/book.ts';
import { TouchedMinutes, TouchReporter } from '../../../../gateway/jobs/rollups/index.ts';
import { MemoryCoordinator, MemoryStore } from '../../../support/memory-coordinator.ts';
import { settled } from '../scheduler/bench.ts';

const MINUTE = 60_000;
const T0 = 28_000_000 * MINUTE;
const fence = { scope: 'home/leader', token: 1 };

let clock: VirtualClock;
let store: MemoryStore;
let coordinator: MemoryCoordinator;
beforeEach(async () => {
  clock = new VirtualClock(T0);
  store = new MemoryStore(clock);
  coordinator = new MemoryCoordinator(store);
  await claimFence(coordinator, fence);
  await savePending(coordinator, fence, { '1m': [], '1h': [] }, {});
});
afterEach(() => store.stop());

const taken = async () => (await takeTouched(coordinator, fence, (await readPending(coordinator, {}))!, {}))['1m'];

it('a gateway reports minutes once they have ended, and again when data is added', async () => {
  const touched = new TouchedMinutes();
  const reporter = new TouchReporter({ touched, coordinator, gateway: 'a', clock, log: pino({ level: 'silent' }) });
  reporter.start();
  const pass = async (ms: number): Promise<void> => {
    for (let left = ms; left > 0; left -= 10_000) {
      clock.advance(10_000);
      await settled();
    }
  };
  touched.note(T0 + 5);
  touched.note(T0 + 59_999);
  await pass(MINUTE);
  expect(await taken()).toEqual([]);
  await pass(10_000);
  expect(await taken()).toEqual([[T0, T0 + MINUTE]]);
  expect(touched.snapshot()).toEqual([]);

  await savePending(coordinator, fence, { '1m': [], '1h': [] }, {});
  touched.note(T0 + 7);
  await pass(10_000);
  expect(await taken()).toEqual([[T0, T0 + MINUTE]]);
  await reporter.stop();
});

it('unsent or in-flight reports are saved with the progress and sent later', async () => {
  const touched = new TouchedMinutes([[T0 - 3 * MINUTE, T0 - 2 * MINUTE]]);
  touched.note(T0 - MINUTE);
  const all = touched.snapshot();
  const leaving = touched.takeEnded(T0);
  expect(leaving).toEqual(all);
  expect(touched.snapshot()).toEqual(all);
  touched.note(T0 - MINUTE);
  touched.settle(true);
  expect(touched.snapshot()).toEqual([[T0 - MINUTE, T0]]);
  touched.takeEnded(T0);
  touched.settle(false);
  expect(touched.snapshot()).toEqual([[T0 - MINUTE, T0]]);
});

it('nothing is lost when gateways report while a leader takes over', async () => {
  const spanOf = (index: number): [number, number] => [T0 + 2 * index * MINUTE, T0 + (2 * index + 1) * MINUTE];
  const seen = new Set<number>();
  let isOver = false;
  const leader = async (): Promise<void> => {
    while (!isOver || (await coordinator.range({ prefix: 'lattice/rollups/touched/' })).keyValues.length > 0) {
      for (const [from, to] of await taken()) for (let at = from; at < to; at += MINUTE) seen.add(at);
      await savePending(coordinator, fence, { '1m': [], '1h': [] }, {});
    }
  };
  const gateway = async (name: string, first: number): Promise<void> => {
    for (let index = first; index < 60; index += 3) await addTouched(coordinator, name, [spanOf(index)], {});
  };
  const taking = leader();
  await Promise.all(['a', 'b', 'b'].map(gateway));
  isOver = true;
  await taking;
  expect([...seen].sort((a, b) => a - b)).toEqual(Array.from({ length: 60 }, (_, index) => spanOf(index)[0]));
});

it('an old leader takes nothing over', async () => {
  await addTouched(coordinator, 'a', [[T0, T0 + MINUTE]], {});
  await claimFence(coordinator, { ...fence, token: 2 });
  await expect(taken()).rejects.toMatchObject({ code: 'FENCED' });
  const { keyValues } = await coordinator.range({ prefix: 'lattice/rollups/touched/' });
  expect(keyValues).toHaveLength(1);
});

it('keeps no minutes for a store that tracks its own changes', () => {
  const touched = new TouchedMinutes([[T0, T0 + MINUTE]]);
  touched.note(T0 + 5 * MINUTE);
  touched.disable();
  touched.note(T0 + 10 * MINUTE);
  expect(touched.snapshot()).toEqual([]);
});

import { setImmediate } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { growHeapWhenBusy } from '../../../cli/node/heap-growth.ts';
import { VirtualClock } from '../../../core/time/index.ts';

it('allows growth from the first busy second to the first quiet one', async () => {
  const clock = new VirtualClock();
  const flags: string[] = [];
  let activeMs = 5_000;
  const timer = growHeapWhenBusy({
    clock,
    activeMs: () => activeMs,
    heapBytes: () => (clock.monotonicMs() < 3_000 ? 48 : 480) * 1024 * 1024,
    setFlags: (flag) => flags.push(`${clock.monotonicMs()} ${flag}`),
  });
  for (const workMs of [20, 900, 400, 100, 0]) {
    activeMs += workMs;
    clock.advance(1_000);
    await setImmediate();
  }
  timer.cancel();
  expect(flags).toEqual([
    '2000 --semi-space-growth-factor=2 --heap-growing-percent=100',
    '3000 --semi-space-growth-factor=2 --heap-growing-percent=30',
    '4000 --semi-space-growth-factor=1 --heap-growing-percent=30',
  ]);
});

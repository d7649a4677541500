import { setImmediate } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { VirtualClock } from '../../core/base/time/index.ts';
import { growHeapWhenBusy } from '../../server/heap-growth.ts';

it('allows growth from the fifth busy second in a row to the first quiet one', async () => {
  const clock = new VirtualClock();
  const flags: string[] = [];
  let activeMs = 5_000;
  const timer = growHeapWhenBusy({
    clock,
    activeMs: () => activeMs,
    heapBytes: () => (clock.monotonicMs() < 8_000 ? 48 : 480) * 1024 * 1024,
    setFlags: (flag) => flags.push(`${clock.monotonicMs()} ${flag}`),
  });
  for (const workMs of [900, 20, 900, 900, 900, 900, 900, 400, 100, 0]) {
    activeMs += workMs;
    clock.advance(1_000);
    await setImmediate();
  }
  timer.cancel();
  expect(flags).toEqual([
    '1000 --semi-space-growth-factor=1 --heap-growing-percent=38',
    '7000 --semi-space-growth-factor=2 --heap-growing-percent=100',
    '8000 --semi-space-growth-factor=2 --heap-growing-percent=20',
    '9000 --semi-space-growth-factor=1 --heap-growing-percent=15',
  ]);
});

it('neither starts nor ends growth because of an export', async () => {
  const clock = new VirtualClock();
  const flags: string[] = [];
  const timer = growHeapWhenBusy({
    clock,
    activeMs: () => clock.monotonicMs(),
    heapBytes: () => 48 * 1024 * 1024,
    isBulkWorkRunning: () => clock.monotonicMs() <= 10_000 || clock.monotonicMs() > 16_000,
    setFlags: (flag) => flags.push(`${clock.monotonicMs()} ${flag}`),
  });
  for (let second = 0; second < 20; second++) {
    clock.advance(1_000);
    await setImmediate();
  }
  timer.cancel();
  expect(flags).toEqual([
    '1000 --semi-space-growth-factor=1 --heap-growing-percent=38',
    '15000 --semi-space-growth-factor=2 --heap-growing-percent=100',
  ]);
});

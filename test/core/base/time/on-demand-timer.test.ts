import { expect, it } from 'vitest';
import { OnDemandTimer, VirtualClock } from '../../../../core/base/time/index.ts';

it('calls back once for each arming, never during a call, and not after it was cancelled', async () => {
  const clock = new VirtualClock();
  const work = Promise.withResolvers<void>();
  let calls = 0;
  const timer = new OnDemandTimer(clock, 100, () => (++calls === 1 ? work.promise : undefined));
  const callsAfter = (ms: number): number => {
    clock.advance(ms);
    return calls;
  };
  expect(callsAfter(1_000)).toBe(0);
  timer.arm();
  expect(callsAfter(99)).toBe(0);
  timer.arm();
  expect(callsAfter(1)).toBe(1);
  timer.arm();
  expect(callsAfter(1_000)).toBe(1);
  work.resolve();
  await new Promise(setImmediate);
  expect(callsAfter(1_000)).toBe(2);
  timer.arm();
  timer.cancel();
  timer.arm();
  expect(callsAfter(1_000)).toBe(2);
});

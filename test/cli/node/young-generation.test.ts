import { setImmediate } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { growYoungGenerationWhenBusy } from '../../../cli/node/young-generation.ts';
import { VirtualClock } from '../../../core/time/index.ts';

it('allows growth from the first busy second to the first quiet one', async () => {
  const clock = new VirtualClock();
  const flags: string[] = [];
  let activeMs = 5_000;
  const timer = growYoungGenerationWhenBusy({
    clock,
    activeMs: () => activeMs,
    setFlag: (flag) => flags.push(`${clock.monotonicMs()} ${flag}`),
  });
  for (const workMs of [20, 900, 400, 100, 0]) {
    activeMs += workMs;
    clock.advance(1_000);
    await setImmediate();
  }
  timer.cancel();
  expect(flags).toEqual(['2000 --semi-space-growth-factor=2', '4000 --semi-space-growth-factor=1']);
});

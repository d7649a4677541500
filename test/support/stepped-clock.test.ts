import { expect, it } from 'vitest';
import { delay, systemClock } from '../../core/base/time/index.ts';
import { SteppedClock } from './stepped-clock.ts';

it('stops at the limit of within(), and resumes afterwards', async () => {
  const clock = new SteppedClock();
  const later = delay(clock, 13);
  await clock.within(12, async () => {
    await delay(clock, 12);
    await delay(systemClock, 30);
    expect(clock.monotonicMs()).toBe(12);
  });
  await later;
});

import { expect, it, onTestFinished, vi } from 'vitest';
import { systemClock } from '../../../../../core/base/time/index.ts';
import { eventually } from '../../../../support/eventually.ts';
import { useFastClock } from '../../../../support/fast-clock.ts';
import { RaftSite } from '../../../../support/raft-site.ts';

useFastClock();

/** The delays of the system clock's timers that have neither fired nor been cancelled. */
function watchTimers(): () => number[] {
  const pending = new Set<{ delayMs: number }>();
  const { setTimer } = systemClock;
  const spy = vi.spyOn(systemClock, 'setTimer').mockImplementation((delayMs, callback, precision) => {
    const entry = { delayMs };
    const fire = (): void => {
      pending.delete(entry);
      callback();
    };
    const timer = setTimer(delayMs, fire, precision);
    pending.add(entry);
    return {
      cancel() {
        pending.delete(entry);
        timer.cancel();
      },
    };
  });
  onTestFinished(() => spy.mockRestore());
  return () => [...pending].map(({ delayMs }) => delayMs);
}

it('a group of one keeps no short timer, except while it has a lease to expire', async () => {
  const delays = watchTimers();
  const shortDelays = (): number[] => delays().filter((delayMs) => delayMs < 500);
  const site = await RaftSite.start(1);
  onTestFinished(() => site.stop());
  const { coordinator, machine } = await site.leader();
  await eventually(() => expect(shortDelays()).toEqual([]));

  const { id } = await coordinator.grantLease(1_000);
  await eventually(() => expect(shortDelays()).not.toEqual([]));
  await eventually(() => expect(machine.state.lease(id)).toBeUndefined());
  await eventually(() => expect(shortDelays()).toEqual([]));
});

import { setImmediate } from 'node:timers/promises';
import { expect, it, vi } from 'vitest';
import { VirtualClock } from '../../../core/base/time/index.ts';
import { Poller } from '../../../dashboards/console/feed/poller.ts';

it('polls only while it is followed, and once for concurrent requests', async () => {
  const clock = new VirtualClock(0);
  const ping = vi.fn(async () => true);
  const events = { storeDamage: () => {}, gateway: vi.fn(), store: vi.fn() };
  const poller = new Poller({
    clock,
    gateways: [],
    store: { ping, damage: async () => [] },
    password: '',
    events,
  });
  const pass = async (seconds: number) => {
    for (let second = 0; second < seconds; second++) {
      clock.advance(1_000);
      await setImmediate();
    }
  };
  await pass(41);
  expect(ping).toHaveBeenCalledTimes(0);

  await Promise.all([poller.refresh(), poller.refresh()]);
  expect(events.store).toHaveBeenCalledTimes(1);

  const timer = poller.follow();
  await pass(10);
  timer.cancel();
  await pass(10);
  expect(ping).toHaveBeenCalledTimes(6);
  poller.stop();
});

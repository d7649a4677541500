import { setImmediate } from 'node:timers/promises';
import { expect, it, vi } from 'vitest';
import { VirtualClock } from '../../../core/time/index.ts';
import { Poller } from '../../../dashboards/console/feed/poller.ts';

it('polls rarely while no page is open, and once for concurrent requests', async () => {
  const clock = new VirtualClock(0);
  const ping = vi.fn(async () => true);
  const isWatched = vi.fn(() => false);
  const events = { storeDamage: () => {}, gateway: vi.fn(), store: vi.fn() };
  const poller = new Poller({
    clock,
    gateways: [],
    store: { ping, damage: async () => [] },
    password: '',
    events,
    isWatched,
  });
  const pass = async (seconds: number) => {
    for (let second = 0; second < seconds; second++) {
      clock.advance(1_000);
      await setImmediate();
    }
  };
  poller.start();
  await pass(41);
  expect(ping).toHaveBeenCalledTimes(2);

  await Promise.all([poller.refresh(), poller.refresh()]);
  expect(events.store).toHaveBeenCalledTimes(3);

  isWatched.mockReturnValue(true);
  await pass(10);
  expect(ping).toHaveBeenCalledTimes(8);
  poller.stop();
});

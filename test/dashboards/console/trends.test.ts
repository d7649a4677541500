import { expect, it, vi } from 'vitest';
import { VirtualClock } from '../../../core/time/index.ts';
import { Trends } from '../../../dashboards/console/feed/trends.ts';
import { DeviceTable } from '../../../dashboards/console/model/devices.ts';

it('queries no sparkline until the device list has loaded, and then each one once', async () => {
  const [clock, devices] = [new VirtualClock(), new DeviceTable()];
  const now = { wallMs: clock.wallMs(), monotonicMs: clock.monotonicMs() };
  const stored = [3, 2, 1].map((mean) => ({ startMs: now.wallMs - 10_000 * mean, mean }));
  const buckets = vi.fn().mockResolvedValue(stored);
  const trends = new Trends({ site: 'home', store: { buckets }, devices, clock });
  devices.decoded('a', { readings: 1, values: { temperature: 1 } }, now);

  devices.isLoading = true;
  await trends.load(['a']);
  expect(buckets).not.toHaveBeenCalled();

  devices.isLoading = false;
  await trends.load(['a']);
  await trends.load(['a']);
  expect(buckets).toHaveBeenCalledOnce();
  expect(devices.row('a', now)?.spark).toEqual({ metric: 'temperature', values: [3, 2, 1] });
});

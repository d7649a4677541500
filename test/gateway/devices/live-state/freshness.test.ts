import { expect, it } from 'vitest';
import { freshnessOf, type SavedDevice, savedArrivals } from '../../../../gateway/devices/live-state/freshness.ts';
import { DeviceLimits } from '../../../../gateway/devices/live-state/index.ts';
import { liveRegistry } from '../registry/live-registry.ts';

const MINUTE_MS = 60_000;

/** One device's CRDT document, and gateways that save to it after each reading. */
function site() {
  const metrics = {};
  let saved: SavedDevice = { metrics: () => Object.keys(metrics), seenMs: undefined, freshness: undefined };
  const gateway = () => {
    const { note } = liveRegistry({
      recall: () => savedArrivals(saved).map((each) => ({ seenMs: saved.seenMs, ...each })),
      onNewest(device) {
        Object.assign(metrics, device.values());
        saved = { ...saved, seenMs: device.lastSeenMs, freshness: freshnessOf(device, saved) };
      },
    });
    return (minute: number, ...metrics: string[]): void =>
      note(Object.fromEntries(metrics.map((name) => [name, 1])), { atMs: minute * MINUTE_MS });
  };
  const expiry = (metric: string): number => {
    const limits = new DeviceLimits({ metrics, lastSeenMs: saved.seenMs }, savedArrivals(saved), undefined);
    return (limits.metric(metric).seenMs + limits.staleAfterMs(metric)) / MINUTE_MS;
  };
  return { gateway, expiry, freshness: () => saved.freshness };
}

it('expires a device after 3.5 intervals, and writes nothing new while it is regular', () => {
  const { gateway, expiry, freshness } = site();
  const report = gateway();
  report(0, 'a', 'b');
  expect([expiry('a'), freshness()]).toEqual([210, undefined]);
  const written = new Set();
  for (let minute = 5; minute <= 5_000; minute += 5) {
    report(minute, 'a', 'b');
    written.add(freshness());
  }
  expect(written.size).toBeLessThanOrEqual(4);
  expect(expiry('b')).toBe(5_017.5);
});

it('expires a dead probe of a live device, also across a restart, until it reports again', () => {
  const { gateway, expiry } = site();
  let report = gateway();
  for (let minute = 0; minute <= 20; minute++) report(minute, 'a', ...(minute <= 10 ? ['probe'] : []));
  expect([expiry('a'), expiry('probe')]).toEqual([23.5, 13.5]);
  report = gateway();
  report(21, 'a');
  expect([expiry('a'), expiry('probe')]).toEqual([24.5, 13.5]);
  report(22, 'a', 'probe');
  expect(expiry('probe')).toBe(25.5);
});

it('expires a probe that died during a restart', () => {
  const { gateway, expiry } = site();
  for (const [report, metrics, from] of [
    [gateway(), ['a', 'probe'], 0],
    [gateway(), ['a'], 5],
  ] as const)
    for (let minute = from; minute < from + 5; minute++) report(minute, ...metrics);
  expect([expiry('a'), expiry('probe')]).toEqual([12.5, 7.5]);
});

it.each([1, 2])('never expires an hourly metric among frequent ones, through %i gateways', (count) => {
  const { gateway, expiry } = site();
  const fast = gateway();
  const slow = count === 1 ? fast : gateway();
  for (let minute = 0; minute < 300; minute++) {
    if (minute % 60 === 0) slow(minute, 'hourly');
    fast(minute + 0.5, 'a');
    expect(Math.min(expiry('hourly'), expiry('a'))).toBeGreaterThan(minute + 1.5);
  }
});

it('learns a daily interval although the gateway restarts every day', () => {
  const { gateway, expiry } = site();
  for (const day of [0, 1, 2]) gateway()(1_440 * day, 'a');
  expect(expiry('a') / 1_440).toBe(5.5);
});

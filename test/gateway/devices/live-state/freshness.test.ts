import { expect, it } from 'vitest';
import {
  ageLimitOf,
  type Freshness,
  freshnessOf,
  isUnchanged,
  type SavedDevice,
} from '../../../../gateway/devices/live-state/freshness.ts';
import { liveRegistry } from '../registry/live-registry.ts';

const MINUTE_MS = 60_000;

/** One device's CRDT document, and gateways that save to it after each reading. */
function site() {
  let saved: SavedDevice = { numbers: [], seenMs: undefined, freshness: undefined };
  const gateway = () => {
    let hasSaved = false;
    const { note } = liveRegistry({
      onNewest(device) {
        const freshness = freshnessOf(device, saved);
        if (hasSaved && isUnchanged(device, saved.freshness as Freshness)) expect(freshness).toEqual(saved.freshness);
        hasSaved = true;
        const numbers = [...new Set([...saved.numbers, ...Object.keys(device.values())])];
        saved = { numbers, seenMs: device.lastSeenMs, freshness };
      },
    });
    return (minute: number, ...metrics: string[]): void =>
      note(Object.fromEntries(metrics.map((name) => [name, 1])), { atMs: minute * MINUTE_MS });
  };
  const expiry = (metric: string): number => {
    const [limitMs, seenMs = saved.seenMs as number] = ageLimitOf(saved.freshness, metric);
    return (seenMs + limitMs) / MINUTE_MS;
  };
  return { gateway, expiry, freshness: () => saved.freshness };
}

it('expires a device after three intervals, and writes nothing new while it is regular', () => {
  const { gateway, expiry, freshness } = site();
  const report = gateway();
  report(0, 'a', 'b');
  expect(expiry('a')).toBe(75);
  for (const minute of [5, 10, 15]) {
    report(minute, 'a', 'b');
    expect(freshness()).toEqual([15 * MINUTE_MS, {}]);
  }
  expect(expiry('b')).toBe(30);
});

it('expires a dead probe of a live device, also across a restart, until it reports again', () => {
  const { gateway, expiry } = site();
  let report = gateway();
  for (let minute = 0; minute <= 20; minute++) report(minute, 'a', ...(minute <= 10 ? ['probe'] : []));
  expect([expiry('a'), expiry('probe')]).toEqual([23, 13]);
  report = gateway();
  report(21, 'a');
  expect([expiry('a'), expiry('probe')]).toEqual([24, 13]);
  report(22, 'a', 'probe');
  expect(expiry('probe')).toBe(25);
});

it('expires a probe that died during a restart', () => {
  const { gateway, expiry } = site();
  for (const [report, metrics, from] of [
    [gateway(), ['a', 'probe'], 0],
    [gateway(), ['a'], 5],
  ] as const)
    for (let minute = from; minute < from + 5; minute++) report(minute, ...metrics);
  expect([expiry('a'), expiry('probe')]).toEqual([12, 7]);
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

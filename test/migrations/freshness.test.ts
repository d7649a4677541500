import { expect, it } from 'vitest';
import { MINUTE_MS } from '../../core/base/time/units.ts';
import { UNKNOWN_PACE } from '../../core/protocol/liveness/index.ts';
import { DeviceLimits } from '../../gateway/devices/live-state/index.ts';
import { migrateFreshness } from '../../migrations/freshness.ts';

const metrics = (): string[] => ['temperature'];

it.each([
  ['a steady sensor', 30, 10, 35],
  ['a daily sensor', 180, 1_441, 5_040],
  ['a lossy link', 60, 450, 210],
  ['a sensor that has just had an outage', 180, 1_170, 210],
])('caps what 0.5.0 had learned of %s', (_, staleMin, gapMin, limitMin) => {
  const reporting = { gapMs: gapMin * MINUTE_MS, evidence: 20, pause: { count: 9, lengthMs: 4e7, endMs: 4e7 } };
  const arrivals = migrateFreshness([staleMin * MINUTE_MS, {}], reporting, metrics) ?? [];
  const { whole } = new DeviceLimits({ metrics: { temperature: 4 }, lastSeenMs: 0 }, arrivals, undefined);
  expect(whole.limitMs).toBe(limitMin * MINUTE_MS);
  expect(migrateFreshness(arrivals, reporting, metrics)).toBe(arrivals);
});

it('keeps the own limit and time of a metric that 0.5.0 listed apart', () => {
  expect(migrateFreshness([3_000, { rain: [90_000, 7] }], undefined, () => ['temperature', 'rain'])).toMatchObject([
    { metrics: ['temperature'], pace: { intervalMs: 1_000 } },
    { metrics: ['rain'], pace: { intervalMs: 30_000 }, seenMs: 7 },
  ]);
});

it('takes the arrivals of 0.7.0 out of their wrapper', () => {
  const arrivals = [{ metrics: ['temperature'], pace: UNKNOWN_PACE }];
  expect(migrateFreshness([4_500_000, {}, arrivals], { gapMs: 0 }, metrics)).toBe(arrivals);
  expect(migrateFreshness(undefined, { gapMs: 0 }, metrics)).toBeUndefined();
});

import { expect, it } from 'vitest';
import { DAY_MS, HOUR_MS } from '../../../../core/base/time/index.ts';
import { DeviceLimits } from '../../../../gateway/devices/live-state/limits.ts';
import { staleMsOf } from '../../../../gateway/features/automations/core/inputs.ts';

const STALE_MS = 900_000;
const SEEN_MS = 10 * DAY_MS;

function staleMs(metrics: object, learned: object, rule: object = { hasDefaultStale: true }): number {
  const entry = { metrics, lastSeenMs: SEEN_MS };
  const pace = { gaps: 500, longMs: 0, isPeriodic: true, repeats: true, ...learned };
  const limitsOf = () => new DeviceLimits(entry, [{ metrics: Object.keys(metrics), pace }], undefined);
  return staleMsOf({ staleMs: STALE_MS, ...rule }, entry, Object.keys(metrics)[0], { limitsOf });
}

it("follows an hourly sensor's learned limit, unless the automation has a time of its own", () => {
  expect(staleMs({ temperature: 4 }, { intervalMs: HOUR_MS })).toBe(3.5 * HOUR_MS);
  expect(staleMs({ temperature: 4 }, { intervalMs: HOUR_MS }, {})).toBe(STALE_MS);
});

it("does not count an inverter's last power for the night", () => {
  const night = { count: 5, lengthMs: 12 * HOUR_MS, endMs: SEEN_MS - 10 * HOUR_MS };
  expect(staleMs({ pv_power: 2_000 }, { intervalMs: 10_000, night })).toBe(STALE_MS);
});

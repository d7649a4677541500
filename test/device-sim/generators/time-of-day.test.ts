import { Readable } from 'node:stream';
import { expect, it } from 'vitest';
import { dryRun, parseScenario } from '../../../device-sim/index.ts';

const temperature = { kind: 'diurnal', mean: 20, amplitude: 5, peakHour: 15, decimals: 6 };
const fleets = [{ kind: 'simulated', count: 1, intervalMs: 1_800_000, phaseJitter: false, metrics: { temperature } }];

it.each([
  [{}, '2026-01-01T00:00Z', '2026-01-01T15:00'],
  [{}, '2026-01-01T18:30Z', '2026-01-02T15:00'],
  [{ timeZone: 'Asia/Kolkata' }, '2026-01-01T00:00Z', '2026-01-01T09:30'],
  [{ timeZone: 'America/New_York' }, '2026-01-01T00:00Z', '2026-01-01T20:00'],
  // The clocks go forward during this run.
  [{ timeZone: 'Europe/Berlin' }, '2026-03-28T20:00Z', '2026-03-29T13:00'],
  [{ startHour: 8, timeZone: 'Asia/Tokyo' }, '2026-01-01T00:00Z', '2026-01-01T07:00'],
])('with %j from %s, peaks at %s UTC', async (clock, start, peak) => {
  const scenario = parseScenario({ ...clock, fleets, stop: { afterReadings: 46 } });
  const run = dryRun({ ...scenario, seed: 1 }, { startWallMs: Date.parse(start) });
  const readings = (await Readable.from(run).toArray()).map(({ payload }) => JSON.parse(payload));
  const peaks = readings.filter((reading) => reading.temperature === 25);
  expect(peaks.map(({ ts }) => new Date(ts).toISOString().slice(0, 16))).toEqual([peak]);
});

it('refuses an unknown time zone', () => {
  expect(() => parseScenario({ timeZone: 'Mars/Olympus', fleets })).toThrow('timeZone: unknown time zone');
});

import { expect, it } from 'vitest';
import { Reporting } from '../../firmware-shim/reporting.ts';

it('reports everything on each sample by default', () => {
  const reporting = new Reporting();
  for (const nowMs of [0, 1, 2]) expect(reporting.select({ a: 1, b: null }, {}, nowMs)).toEqual({ a: 1, b: null });
});

it('reports values outside their dead-band at once, and the rest after the interval', () => {
  const reporting = new Reporting();
  const settings = { publishIntervalMs: 60_000, deadBand: { temperature: 0.5 } };
  const look = (nowMs: number, temperature: number | null, door = false) =>
    reporting.select({ temperature, door, load1: nowMs }, settings, nowMs);
  expect(look(0, 20)).toEqual({ temperature: 20, door: false, load1: 0 });
  expect(look(5_000, 20.5)).toEqual({});
  expect(look(10_000, 20.6)).toEqual({ temperature: 20.6 });
  // Each value is compared with the last reported one, not the last sampled one, so that a slow drift is reported too.
  expect(look(15_000, 20.2)).toEqual({});
  expect(look(20_000, null, true)).toEqual({ temperature: null, door: true });
  expect(look(25_000, null, true)).toEqual({});
  expect(look(30_000, 20.6, true)).toEqual({ temperature: 20.6 });
  expect(look(60_000, 20.6, true)).toEqual({ load1: 60_000 });
  expect(look(90_000, 20.6, true)).toEqual({ temperature: 20.6, door: true });
});

it('reports a value within its dead-band every ten minutes when no interval is set', () => {
  const reporting = new Reporting();
  const settings = { deadBand: { temperature: 0.5 } };
  expect(reporting.select({ temperature: 20, load1: 1 }, settings, 0)).toEqual({ temperature: 20, load1: 1 });
  expect(reporting.select({ temperature: 20, load1: 1 }, settings, 599_999)).toEqual({ load1: 1 });
  expect(reporting.select({ temperature: 20, load1: 1 }, settings, 600_000)).toEqual({ temperature: 20, load1: 1 });
});

import { expect, it } from 'vitest';
import { convertUnit } from '../../../../core/protocol/payload/units.ts';
import { displayUnit } from '../../../../core/protocol/units/index.ts';

const CASES = [
  ['temperature', undefined, 30, '86.0 °F'],
  ['inside.temperature_2', undefined, -40, '-40.0 °F'],
  ['probe', 'Cel', -17.7777777778, '0.0 °F'],
  ['probe', '°F', 40, '40 °F'],
  ['lift', 'Δ°C', 5, '9.0 °F'],
  ['temperature', 'Δ°C', 5, '9.0 °F'],
  ['lift', '?°C', 5, '5 °C'],
  ['warming', '°C/h', 5, '9.0 °F/h'],
  ['growth', '°C·d', 100, '180.0 °F·d'],
  ['rain', undefined, 25.4, '1.00 in'],
  ['rain_rate', undefined, 12.7, '0.50 in/h'],
  ['wind_speed', undefined, 10, '22.4 mph'],
  ['pressure', undefined, 1013.25, '29.92 inHg'],
  ['pump', 'bar', 2, '29.0 psi'],
  ['flow', 'L/min', 10, '2.64 gal/min'],
  ['gas', 'm³', 1, '35.3 ft³'],
  ['hive', 'kg', 10, '22.05 lb'],
  ['vpd', 'kPa', 1.2, '1.20 kPa'],
  ['level', undefined, 3, '3'],
] as const;

it.each(CASES)('shows %s in %s, %d, as %s', (metric, unit, value, text) => {
  expect(displayUnit('us', metric, unit).text(value)).toBe(text);
  expect(displayUnit('metric', metric, unit).show(value)).toBe(value);
});

it('keeps what was typed, and what was not edited', () => {
  for (const [metric, unit] of CASES) {
    const us = displayUnit('us', metric, unit);
    for (let step = -5_000; step <= 5_000; step += 125) {
      const [typed, stored] = [step / 100, step / 7];
      for (const { field, store } of [us, us.difference, displayUnit('metric', metric, unit)]) {
        expect(field(store(typed))).toBe(typed);
        expect(store(field(stored), stored)).toBe(stored);
      }
      expect(us.difference.show(stored - typed)).toBeCloseTo(us.show(stored) - us.show(typed), 6);
    }
  }
});

it('stores a limit in °F as it stores a reading of the same number', () => {
  for (let degrees = -40; degrees < 120; degrees += 0.5)
    expect(displayUnit('us', 'temperature').store(degrees)).toBe(convertUnit('temperature', degrees, '°F'));
});

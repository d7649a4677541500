import { expect, it } from 'vitest';
import { markedUnit, markedUnits } from '../../../../core/protocol/units/index.ts';

const units = { flow: '°C', back: '°C', local_temperature_calibration: '°C' };

it.each([
  ['temperature - temperature@outside', 'Δ°C'],
  ['round(abs(flow - back), 1)', 'Δ°C'],
  ['max(0, flow - back) * 2', 'Δ°C'],
  ['temperature - dew_point(temperature, humidity)', 'Δ°C'],
  ['power > 5 ? lift : 0', 'Δ°C'],
  ['(flow + back + temperature) / 3', '°C'],
  ['0.7 * flow + back * 0.3', '°C'],
  ['avg(flow, back) + 0.5', '°C'],
  ['flow - lift / 2', '°C'],
  ['max(temperature - 10, 0)', '?°C'],
  ['flow + back', '?°C'],
  ['flow - unknown@outside', '?°C'],
  ['power / 40', '?°C'],
  ['result + flow', '?°C'],
  ['of_a_later_release(flow)', '?°C'],
])('takes %s for %s', (formula, unit) => {
  const settings = { result: { formula, unit: '°C' }, lift: { formula: 'flow - back' } };
  expect(markedUnit('result', { units, settings })).toBe(unit);
});

it('marks a difference by its name, and a formula whatever its name', () => {
  const settings = { temperature_2: { formula: 'flow - back' }, excess: { formula: 'flow - 10', unit: 'Δ°C' } };
  expect(markedUnits({ units, settings })).toEqual({
    markedUnits: { local_temperature_calibration: 'Δ°C', temperature_2: 'Δ°C' },
  });
  expect(markedUnit('excess', { units, settings })).toBe('Δ°C');
  expect(markedUnit('constructor', { units, settings })).toBeUndefined();
});

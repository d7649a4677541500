import { expect, test } from 'vitest';
import { valueRows } from '../../../cli/views/value-rows.ts';

test.each([
  ['temperature', 21.1666666667, '21.167 °C'],
  ['energy', 0.000116666666667, '0.0001167 kWh'],
  ['energy', 12345678.901, '12345678.901 kWh'],
  ['energy', 154.43217, '154.43217 kWh'],
  ['latitude', 52.5200065999, '52.5200065999'],
])('shows %s %d as %s', (name, value, text) => {
  expect(valueRows({ metrics: { [name]: value } })).toEqual([[name, text, '']]);
});

test('shows a missing value as unavailable, without its unit', () => {
  expect(valueRows({ metrics: { air: null }, units: { air: '°C' } })).toEqual([['air', 'unavailable', '']]);
});

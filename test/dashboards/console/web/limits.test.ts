import { expect, it } from 'vitest';
import { displayUnit } from '../../../../core/protocol/units/index.ts';
import { shownLimits, storedLimits, storedStates } from '../../../../dashboards/console/web/pages/alerts/limits.ts';

const us = (name: string) => displayUnit('us', name.replace('any ', ''));
const metric = (name: string) => displayUnit('metric', name);

it.each([
  ['any temperature < -20', 'any temperature < -4 °F'],
  ['temperature>30 and humidity < 70 or co2 > 900', 'temperature>86 °F and humidity < 70 or co2 > 900'],
  ['not (temperature@out-1 <= 0 || dew_point > 10)', 'not (temperature@out-1 <= 32 °F || dew_point > 50 °F)'],
  ['temperature - dew_point > 2', 'temperature - dew_point > 3.6 °F'],
  ['temperature > @max + 5', 'temperature > @max + 9 °F'],
  ...['temperature > @max', 'disk > 80%', 'id == 007', 'mode == 2a'].map((text) => [text, text]),
])('shows %s as %s, and reads it back', (stored, shown) => {
  expect([shownLimits(stored, us), storedLimits(shown, us)]).toEqual([shown, stored]);
  expect([shownLimits(stored, metric), storedLimits(stored, metric)]).toEqual([stored, stored]);
});

it('refuses a limit that could be in either system', () => {
  for (const text of ['temperature < 40', 'co2 > 1 and temperature < 40', 'abs(temperature - 40) > 5F'])
    expect(() => storedLimits(text, us)).toThrow('as in 40 °F');
  expect(storedLimits('temperature < 4 °C', us)).toBe('temperature < 4 °C');
  expect(storedLimits('temperature < -0,7 °C', metric)).toBe('temperature < -0.7');
});

it.each([
  ['contact == open', 'contact == false'],
  ['(contact@door != "Closed") and mode == open', '(contact@door != true) and mode == open'],
  ['contact == true or contact == opened', 'contact == true or contact == opened'],
])('stores %s as %s', (typed, stored) => {
  expect(storedStates(typed, (name) => (name === 'contact' ? ['open', 'closed'] : []))).toBe(stored);
});

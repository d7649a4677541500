import { expect, test } from 'vitest';
import { amountOf } from '../../../../core/protocol/amounts.ts';
import { matchesWhere } from '../../../../core/protocol/devices/selector.ts';
import { mapLimits, storedAmount } from '../../../../core/protocol/units/limits.ts';

const stored = (text: string, unit = '°C'): string =>
  mapLimits(text, ({ role, ...amount }) =>
    amount.symbol === undefined ? undefined : ((role && storedAmount(amount, unit, role.weight)) ?? 'refused'),
  );

test.each([
  ...['41 °F', '41°F', '41F', '41 f', '41 ℉', '41° F', '41 degrees F', '+41 Fahrenheit', '5 °C', '278.15 K'].map(
    (limit) => [`t > ${limit}`, 't > 5'],
  ),
  ['probe-1 <= −4 °F', 'probe-1 <= -20'],
  ['"air temp" > 41F', '"air temp" > 5'],
  ['41F < t or any temperature < -4F and door == true', '5 < t or any temperature < -20 and door == true'],
  ['t - t@out-2 > 9F', 't - t@out-2 > 5'],
  ['t > t@out + 9F', 't > t@out + 5'],
  ['t > @max + 9F', 't > @max + 5'],
  ['t - @max > 9F', 't - @max > 5'],
  ['abs(t - 68F) > 9F', 'abs(t - 20) > 5'],
  ['(t1 + t2) / 2 > 41F', '(t1 + t2) / 2 > 5'],
  ['round(max(t1, 32F), 1) > (night ? 50F : 68F)', 'round(max(t1, 0), 1) > (night ? 10 : 20)'],
  ['n % 2 == 0 and battery low and t > 41F', 'n % 2 == 0 and battery low and t > 5'],
  ['t * 2 > 41F', 't * 2 > refused'],
  ['t > 41 kg', 't > refused'],
  ['t > 41°', 't > refused'],
  ['change(t, 1h) < -9 °F', 'change(t, 1h) < -5'],
  ['mean(any temperature, 10 min) > 41F', 'mean(any temperature, 10 min) > 5'],
  ['max(t, 5m) - min(t, 5m) > 9F', 'max(t, 5m) - min(t, 5m) > 5'],
  ['rate(t, 10m) > 0.9 °F/min', 'rate(t, 10m) > 30'],
  ['count(t > 86F, today) > 3', 'count(t > 30, today) > 3'],
  ['disk > 80%', 'disk > 80%'],
])('%s is stored as %s', (typed, expected) => expect(stored(typed)).toBe(expected));

test.each([
  ['wind > 10 mph', 'm/s', 'wind > 4.4704'],
  ['rain > 1 inch', 'mm', 'rain > 25.4'],
  ['power > 2kW and on', 'W', 'power > 2000 and on'],
  ['range > 1 mi', 'km', 'range > 1.609344'],
  ['rise > 9F', 'Δ°C', 'rise > 5'],
  ['rh > 80 % or rh < 20%', '%', 'rh > 80 or rh < 20'],
])('%s in %s', (typed, unit, expected) => expect(stored(typed, unit)).toBe(expected));

test('reads an attribute, and selects by its amount', () => {
  expect(['-15,5 °C', '1,500', 'warm'].map(amountOf)).toEqual([{ value: -15.5, symbol: '°C' }, undefined, undefined]);
  const matches = (term: string): boolean => matchesWhere([term], 'a', { attributes: { max: '41 °F' } });
  expect(['max=41F', 'max=5 °C', 'max=41 °C', 'max!=41°F'].map(matches)).toEqual([true, true, false, false]);
});

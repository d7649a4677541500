import { describe, expect, it } from 'vitest';
import {
  movedSelector,
  movedWhen,
  parseCondition,
  quantityOf,
  samplesIn,
  selectorOf,
  selectorText,
  selects,
  type Threshold,
  verdictOf,
} from '../../../../../gateway/features/alerts/core/index.ts';
import { selectorOfText } from '../../../../../migrations/alerts.ts';

describe('quantityOf', () => {
  it.each([
    [
      'temperature',
      'temperature air.temperature DS18B20-1.temperature temperature_2 temperature.0 temp air_temp TempC_DS ProbeTemperature Temperature1 local_temperature temperature.value temperature.state temperature.inside temperatures.1 MAX31865.temperature Id-0C.temperature',
    ],
    ['humidity', 'humidity AM2301.humidity temperature_sensor.humidity rh'],
    ['co2', 'co2 scd41.co2 CarbonDioxide'],
    ['battery', 'battery battery_level'],
    ['dew_point', 'dew_point AM2301.DewPoint dew_point_temperature'],
    ['power_factor', 'power_factor'],
  ])('finds %s', (quantity, fields) => {
    for (const field of fields.split(' ')) expect(quantityOf(field)?.name, field).toBe(quantity);
  });

  it.each(
    'cpu_temperature cpu.temperature device_temperature chip_temp ESP32.cpu_temperature target_temperature TempTargetSet current_heating_setpoint temperature_calibration local_temperature_calibration color_temp temperature~raw temperature_delta temperature.age temp_sensor.id max_temperature dew_point heat_index template attempts'.split(
      ' ',
    ),
  )('does not take %s for a temperature', (field) => {
    expect(quantityOf(field)?.name).not.toBe('temperature');
    expect(quantityOf(field, { units: { [field]: '°C' } })?.name === 'temperature').toBe(
      /^(template|attempts)$/.test(field),
    );
  });

  it('goes by the unit and the role', () => {
    expect(quantityOf('gap', { units: { gap: '°C' }, settings: { gap: { formula: 'a - b' } } })).toBeUndefined();
    expect(quantityOf('probe', { units: { probe: '°F' } })?.convert(32)).toBe(0);
    expect(quantityOf('tempf')?.convert(212)).toBe(100);
    expect(quantityOf('temp', { units: { temp: 'V' } })).toBeUndefined();
    expect(quantityOf('temperature', { roles: { temperature: 'diagnostic' } })).toBeUndefined();
    expect(quantityOf('constructor')).toBeUndefined();
  });
});

it.each<[string, Record<string, number | string | boolean | null>, string | undefined]>([
  ['any temperature < 2', { 'a.temperature': 9, 'b.temperature': 1, cpu_temperature: -9 }, 'breach'],
  ['any temperature < 2', { 'a.temperature': 9, 'b.temperature': 2.2 }, 'band'],
  ['ANY  Temperature<2', { temperature_F: 33 }, 'breach'],
  ['any temperature < 2', { cpu_temperature: -9, temperature: null }, undefined],
  ['not any temperature < 2', { 'a.temperature': 9, 'b.temperature': 1 }, 'clear'],
  ['temperature > 30 and humidity > 80', { temperature: 31, humidity: 79 }, 'band'],
  ['temperature > 30 and humidity > 80', { temperature: 29, humidity: 90 }, 'clear'],
  ['temperature > 30 and humidity > 80', { temperature: 31 }, undefined],
  ['temperature > 30 or humidity > 80', { temperature: 31 }, 'breach'],
  ['temperature > 30 or humidity > 80', { temperature: 20 }, undefined],
  ['not (temperature >= 2 and temperature <= 8)', { temperature: 7.8 }, 'band'],
  ['8 < temperature && door == Open', { temperature: 9, door: 'OPEN' }, 'breach'],
  ['not door and mode != "eco"', { door: 'off', mode: 'away' }, 'breach'],
  [
    'DS18B20-1.temperature - DS18B20-2.temperature > 5',
    { 'DS18B20-1.temperature': 9, 'DS18B20-2.temperature': 1 },
    'breach',
  ],
  ['temperature - dew_point(temperature, humidity) < 1', { temperature: 10, humidity: 99 }, 'breach'],
  ['temperature > temperature@out-1 + 5', { temperature: 14.8 }, 'band'],
])('gives %s on %j the level %s', (when, metrics, level) => {
  const verdict = verdictOf(parseCondition(when) as Threshold, undefined, (input) =>
    samplesIn({ metrics: input.device === undefined ? metrics : { temperature: 10 } }, input),
  );
  expect(verdict.level).toBe(level);
});

it.each([
  ['any warmth < 2', 'not a quantity'],
  ['any temperature', 'Expected a comparison'],
  ['temperature < 2 or 8', 'needs a comparison'],
  ['silent or t > 1', 'rule of its own'],
  ['"air temp" > 1 and t > 1', 'backquotes'],
  ['any temperature > any humidity', 'one `any`'],
])('refuses %s', (when, problem) => {
  expect(() => parseCondition(when)).toThrow(problem);
});

it('follows the rename of a device that the condition names', () => {
  expect(movedWhen('change(t@a, 1h) > @max', 'a', 'b')).toBe('change(t@b, 1h) > @max');
  expect(movedWhen('any temperature > t@a + 1', 'a', 'b')).toBe('any temperature > t@b + 1');
});

describe('a selector', () => {
  it('needs a pattern, a location and no exclusion', () => {
    const selector = selectorOf({ devices: ['a*', 'b'], exclude: ['a9'], locations: ['Küche, *'] });
    expect(['a1', 'a9', 'b', 'c'].filter((name) => selects(selector, name, { location: 'KÜCHE, *' }))).toEqual([
      'a1',
      'b',
    ]);
    expect([selects(selector, 'b'), selects(selector, 'b', { location: 'Küche, 1' })]).toEqual([false, false]);
  });

  it.each([
    ['old', 'new'],
    ['o*', 'o*,new'],
    ['*', '*'],
    ['x', 'x'],
    ['*,!n*', '*,new,!n*'],
    ['*,!old', '*,!old,!new'],
  ])('%s follows a rename as %s', (before, after) => {
    const moved = movedSelector(selectorOfText(before), 'old', 'new');
    expect(selectorText(selectorOf(moved))).toBe(after);
    expect(selects(moved, 'new')).toBe(selects(selectorOfText(before), 'old'));
  });
});

import { expect, it } from 'vitest';
import { ERROR_CODES } from '../../../../core/errors/index.ts';
import { explain, plainText } from '../../../../dashboards/console/web/errors.ts';
import { numberOf } from '../../../../dashboards/console/web/input.ts';

const FIELDS = [{ label: 'Name' }, { label: 'Stay on until', name: 'until' }, { label: 'Copies', name: 'keep' }];

it.each([
  ["Use --until, as in --until 'a < 27'.", 'Stay on until', "Use “Stay on until”, as in 'a < 27'."],
  ['fan--until exists. Add --force to change it.', undefined, 'fan--until exists.'],
  ['No such device; see `lattice device list`.', undefined, 'No such device.'],
  ['The name is taken.', 'Name', 'The name is taken.'],
  ['name: must be short; keep: must be whole.', 'Name', 'Name must be short.'],
  ['✖ Too small: expected number to be >=1\n  → at keep', 'Copies', 'Copies must be at least 1.'],
])('places and rewords %j', (message, label, text) => {
  const fault = explain(new Error(message), FIELDS);
  expect([fault.field?.label, fault.text]).toEqual([label, text]);
});

it('shows no remedy with a flag or a command', () => {
  for (const { remedy } of Object.values(ERROR_CODES)) expect(plainText(remedy)).not.toMatch(/--[a-z]|`lattice /);
});

it.each(
  Object.entries({ '-0,7': -0.7, '−0.7 °C': -0.7, '0,125': 0.125, '1.000': 1, '1500,25': 1500.25, '1e-7': 1e-7 }),
)('reads the number %s', (text, value) => expect(numberOf('Offset', text, '°C')).toBe(value));

it.each(['', '-', '0x10', '1,000.5', '1.000,5', '1e999', '86 °F'])('refuses the number %j', (text) => {
  expect(() => numberOf('Offset', text, '°C')).toThrow('Offset must be a number');
});

it('does not guess what 1,000 means', () => {
  expect(() => numberOf('Limit', '1,000')).toThrow('Write 1000 or 1.');
});

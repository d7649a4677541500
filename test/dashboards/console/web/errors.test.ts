import { expect, it } from 'vitest';
import { z } from 'zod';
import { ERROR_CODES, LatticeError, phrase, schemaFacts } from '../../../../core/base/errors/index.ts';
import { explain, plainText } from '../../../../dashboards/console/web/errors.ts';
import { numberOf } from '../../../../dashboards/console/web/input.ts';

const FIELDS = [{ label: 'Name' }, { label: 'Stay on until', name: 'until' }, { label: 'Copies', name: 'keep' }];

it.each([
  ["Use --until, as in --until 'a < 27'.", 'Stay on until', "Use “Stay on until”, as in 'a < 27'."],
  ['fan--until exists. Add --force to change it.', undefined, 'fan--until exists.'],
  ['No such device; see `lattice device list`.', undefined, 'No such device.'],
  ['The name is taken.', 'Name', 'The name is taken.'],
])('places and rewords %j, which has no facts', (message, label, text) => {
  const fault = explain(new Error(message), FIELDS);
  expect([fault.field?.label, fault.text]).toEqual([label, text]);
});

it.each([
  [z.number().min(1), 0, 'Copies must be at least 1.'],
  [z.number().positive(), 0, 'Copies must be above 0.'],
  [z.string().max(2), 'abc', 'Copies must have at most 2 characters.'],
  [z.array(z.string()).min(1, 'Choose one'), [], 'Copies: Choose one.'],
  [z.number().int('must be whole'), 0.5, 'Copies must be whole.'],
])('words an invalid value from its facts alone (%#)', (keep, value, text) => {
  const facts = schemaFacts(z.object({ keep }).safeParse({ keep: value }).error!);
  expect(explain(new LatticeError('USAGE', 'name: The name --until', { facts }), FIELDS)).toEqual({
    field: FIELDS[2],
    text,
  });
});

it('words options as labels, omits advice for the command line, and leaves values as they are', () => {
  const error = new LatticeError('USAGE', phrase`${'a --keep'} needs --until${{ advice: ', or --force' }}.`);
  expect(error.message).toBe('a --keep needs --until, or --force.');
  expect(explain(error, FIELDS)).toEqual({ field: FIELDS[1], text: 'a --keep needs “Stay on until”.' });
  error.message = 'Fan 1 is taken.';
  expect(explain(error, FIELDS).text).toBe('Fan 1 is taken.');
});

it.each([
  [phrase`The role needs a unit. Add --unit.`, 'The role needs a unit.'],
  [phrase`--until is too late; use a longer --every.`, '“Stay on until” is too late.'],
  [phrase`Give --until or --cron.`, 'Give “Stay on until” or “cron”.'],
])('drops the clause of an option without a field, unless nothing is left (%#)', (parts, text) => {
  expect(explain(new LatticeError('USAGE', parts), FIELDS).text).toBe(text);
});

it('shows no remedy with a flag or a command', () => {
  for (const { remedy } of Object.values(ERROR_CODES))
    expect(plainText(remedy)).not.toMatch(/--[a-z]|`lattice |see docs\//);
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

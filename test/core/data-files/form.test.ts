import { expect, it } from 'vitest';
import { inFormWords } from '../../../core/data-files/form.ts';

it.each([
  ['set --decimal point or --decimal comma', 'set “Decimal mark”', 'decimal'],
  ['set --time-zone UTC+01:00', 'set “Time zone” to UTC+01:00', 'timeZone'],
  ['read as UTC; --time-zone AREA/CITY overrides this', 'read as UTC; “Time zone” overrides this', 'timeZone'],
  ['set --device-column "room", or --one-series', 'set “Device column” to "room", or “One sensor”', 'deviceColumn'],
  ['unknown time zone "Mars"', 'unknown time zone "Mars"', 'timeZone'],
  ['"a --decimal point" is no date', '"a --decimal point" is no date', undefined],
])('restates %s', (message, text, field) => {
  const restated = inFormWords(message, { timeZone: 'Mars' });
  expect([restated.text, restated.fields[0]]).toEqual([text, field]);
});

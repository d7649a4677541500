import { expect, it } from 'vitest';
import { FileReport, openTextFile, readTable } from '../../../../core/inputs/data-files/index.ts';

it.each([
  [['decimal', 'point', 'comma'], '--decimal point or --decimal comma', '“Decimal mark”'],
  [['timeZone', 'UTC+01:00'], '--time-zone UTC+01:00', '“Time zone” (UTC+01:00)'],
  [['timeZone', 'AREA/CITY'], '--time-zone AREA/CITY', '“Time zone”'],
  [['oneSeries'], '--one-series', '“One sensor”'],
] as const)('words the option %j for its reader', ([key, ...values], flag, label) => {
  expect(new FileReport('a', 'flag').option(key, ...values)).toBe(flag);
  expect(new FileReport('a', 'form').option(key, ...values)).toBe(label);
});

it.each([
  ['01/02/2026 10:00,1', {}, ['dateFormat'], 'is ambiguous; set “Date order”.'],
  ['2026-01-02 10:00,1', { timeZone: 'Mars' }, ['timeZone'], 'unknown time zone "Mars"'],
  ['2026-01-02 10:00,1', { deviceColumn: 'room' }, ['deviceColumn'], 'no column "room"'],
  ['2026-01-02 10:00,1', { drop: ['a --decimal point'] }, ['drop'], '("a --decimal point") names no column'],
])('asks about %s with %j in the words of the form', async (row, options, fields, text) => {
  const [report, bytes] = [new FileReport('a.csv', 'form'), Buffer.from(`time,temperature\n${row}\n`)];
  const file = openTextFile('a.csv', { unreadable: 'USAGE', bytes, report });
  await expect(readTable(file, { defaultTimeZone: 'UTC', ...options })).rejects.toMatchObject({
    message: expect.stringContaining(text),
    facts: { fields },
  });
});

import { expect, it } from 'vitest';
import { durationMs } from '../../../../cli/arguments/duration.ts';
import { daysOf } from '../../../../cli/commands/site/site.ts';
import { DAY_MS, parseDuration } from '../../../../core/base/time/index.ts';
import { periodsOf } from '../../../../core/history/periods.ts';
import { timeMsOf } from '../../../../core/history/selection.ts';

const NOW_MS = Date.parse('2026-03-14T15:00Z');
const timeOf = (text: string): number => timeMsOf('--from', text, 'UTC', NOW_MS);

it.each([
  ['90s', 90_000],
  ['1h30m', 5_400_000],
  ['1,5 h', 5_400_000],
  ['1w', 7 * DAY_MS],
  ['2y', 730 * DAY_MS],
])('reads %s alike as an option and as a time in the past', (text, ms) => {
  expect([parseDuration(text), durationMs(text)]).toEqual([ms, ms]);
  for (const form of [text, `-${text}`, `${text} ago`]) expect(timeOf(form)).toBe(NOW_MS - ms);
});

it.each(['1,500 s', '1h 1,500 s', '1.2.3s', 'x1s', '1s x', '1mo', '1M', '-1s', '5', ''])('refuses %j', (text) => {
  expect(parseDuration(text)).toBeNaN();
});

it('reads a bare number as seconds in an option, and 0 as the year 1970 in a time', () => {
  expect([durationMs('30'), timeOf('0')]).toEqual([30_000, 0]);
});

it('does not take a capital M in a time for minutes', () => {
  expect(() => timeOf('6M')).toThrow('is not a time');
  expect(timeOf('7D AGO')).toBe(NOW_MS - 7 * DAY_MS);
});

it('keeps readings for whole leap years', () => {
  expect(['90d', '12w', '2y'].map(daysOf)).toEqual([90, 84, 732]);
  expect(() => daysOf('6m')).toThrow('whole days');
});

it('keeps the years of a period on the calendar, and refuses less than a second', () => {
  const year = { fromMs: Date.UTC(2026, 0), toMs: Date.UTC(2027, 0) };
  for (const every of ['1y', '1 Year', '12mo']) expect(periodsOf(every, 'UTC').at(NOW_MS)).toEqual(year);
  for (const every of ['0', '0s', '500ms', '99999999w']) expect(() => periodsOf(every, 'UTC')).toThrow('must be');
});

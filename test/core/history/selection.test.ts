import { describe, expect, it } from 'vitest';
import { ALL_TIME, matchesPattern, timeRangeOf } from '../../../core/history/index.ts';

const NOW_MS = Date.parse('2026-03-30T00:30:00+02:00');

describe('a selection', () => {
  it.each([
    ['2026', '2026-01-01T00:00+01:00'],
    ['2026-04', '2026-04-01T00:00+02:00'],
    ['2026-03-29', '2026-03-29T00:00+01:00'],
    ['2026-03-29 14:30', '2026-03-29T14:30+02:00'],
    ['2026-03-29T12:30Z', '2026-03-29T12:30Z'],
    ['today', '2026-03-30T00:00+02:00'],
    ['yesterday', '2026-03-29T00:00+01:00'],
    ['2h', '2026-03-29T22:30+02:00'],
    ['1774787400', '2026-03-29T12:30Z'],
  ])("reads %s in the site's zone", (from, expected) => {
    expect(timeRangeOf({ from }, 'Europe/Berlin', NOW_MS)).toEqual({
      fromMs: Date.parse(expected),
      toMs: ALL_TIME.toMs,
    });
  });

  it.each(['', 'soon', '30', '20260329', '2026-02-30', '03/04/2026', '9999', '99999999w'])('refuses %j', (to) => {
    expect(() => timeRangeOf({ to }, 'UTC', NOW_MS)).toThrow(/--to .* is not a time/);
  });

  it('refuses an empty range', () => {
    expect(() => timeRangeOf({ from: 'today', to: 'today' }, 'UTC', NOW_MS)).toThrow(/not included/);
  });

  it('matches whole names, with * as the only wildcard', () => {
    const names = ['cold-1', 'cold-10', 'cold.1', 'a', 'aba'];
    const matching = (pattern: string) => names.filter((name) => matchesPattern(pattern, name));
    expect(['cold-1', 'cold.*', '*-1*', 'a*a', '*'].map(matching)).toEqual([
      ['cold-1'],
      ['cold.1'],
      ['cold-1', 'cold-10'],
      ['aba'],
      names,
    ]);
  });
});

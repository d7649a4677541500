import { describe, expect, it } from 'vitest';
import { periodsOf } from '../../../core/history/periods.ts';

const HOUR_MS = 3_600_000;

describe('periods', () => {
  it.each([
    ['1d', 'Europe/Berlin', '2026-03-29T12:00Z', '2026-03-29T00:00+01:00', 23],
    ['1d', 'Europe/Berlin', '2026-10-25T12:00Z', '2026-10-25T00:00+02:00', 25],
    ['1d', 'America/Santiago', '2026-09-06T12:00Z', '2026-09-06T01:00-03:00', 23],
    ['1d', 'America/Havana', '2026-11-01T00:30-05:00', '2026-11-01T00:00-04:00', 25],
    ['1h', 'Europe/Berlin', '2026-10-25T02:30+01:00', '2026-10-25T02:00+01:00', 1],
    ['1h', 'Asia/Kolkata', '2026-01-01T00:10Z', '2026-01-01T05:00+05:30', 1],
    ['1h', 'Australia/Lord_Howe', '2026-10-04T02:40+11:00', '2026-10-04T02:30+11:00', 0.5],
    ['6h', 'Europe/Berlin', '2026-03-29T05:00+02:00', '2026-03-29T00:00+01:00', 5],
    ['1w', 'America/New_York', '2026-03-08T23:00-04:00', '2026-03-02T00:00-05:00', 167],
    ['1mo', 'Pacific/Auckland', '2026-01-31T11:00Z', '2026-02-01T00:00+13:00', 28 * 24],
    ['year', 'UTC', '2028-12-31T23:59Z', '2028-01-01T00:00Z', 366 * 24],
  ])('of %s in %s at %s', (every, zone, time, start, hours) => {
    const fromMs = Date.parse(start);
    expect(periodsOf(every, zone).at(Date.parse(time))).toEqual({ fromMs, toMs: fromMs + hours * HOUR_MS });
  });

  it.each(['', '0h', '7m', '36h', '1M', 'often', '5', 'constructor'])('refuses %j', (every) => {
    expect(() => periodsOf(every, 'UTC')).toThrow(/--every .* must be/);
  });
});

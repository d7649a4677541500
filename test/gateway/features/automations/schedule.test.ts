import { expect, test } from 'vitest';
import { Actor } from '../../../../gateway/features/automations/core/actor.ts';
import { Schedule } from '../../../../gateway/features/automations/core/schedule.ts';

/** The starts of the runs in the 48 hours from a day, in UTC. */
function starts(cron: string, timeZone: string, day: string): string[] {
  const schedule = new Schedule({ between: [], cron, durationMs: 1_200_000 }, timeZone);
  const times = Array.from({ length: 288 }, (_, at) => schedule.at(Date.parse(day) + at * 600_000).startWallMs ?? []);
  return [...new Set(times.flat())].map((atMs) => new Date(atMs).toISOString().slice(8, 16));
}

test.each([
  ['a skipped hour', '30 2 * * *', 'Europe/Berlin', '2027-03-27', ['27T01:30', '28T01:00']],
  ['a repeated hour', '30 2 * * *', 'Europe/Berlin', '2027-10-31', ['31T00:30', '01T01:30']],
  ['a weekday in a half-hour zone', '0 0 * * mon', 'America/St_Johns', '2027-01-17', ['18T03:30']],
  ['a day of the month or a weekday', '0 6 17 * mon', 'UTC', '2027-01-17', ['17T06:00', '18T06:00']],
])('runs once for %s', (_, cron, timeZone, day, expected) => {
  expect(starts(cron, timeZone, day)).toEqual(expected);
});

test("follows a change of the site's time zone", () => {
  const actor = new Actor({} as never, 'UTC');
  const rule = { between: ['06:00-07:00'] } as never;
  const now = { nowMs: 0, wallMs: Date.parse('2027-01-17T06:30:00Z'), isTimeKnown: true };
  expect(actor.timeOf(rule, now)?.isInWindow).toBe(true);
  actor.setTimeZone('Europe/Berlin');
  expect(actor.timeOf(rule, now)?.isInWindow).toBe(false);
});

test('finds a run that began before the first look', () => {
  const schedule = new Schedule({ between: ['00:00-24:00'], cron: '0 6 * * *', durationMs: 36_000_000 }, 'UTC');
  expect(schedule.at(Date.parse('2027-01-17T15:59:00Z'))).toMatchObject({
    isInWindow: true,
    startWallMs: Date.parse('2027-01-17T06:00:00Z'),
  });
});

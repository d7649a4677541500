import { expect, it } from 'vitest';
import { randomDigits, seededRandom } from '../../../../../core/base/random/index.ts';
import { alertSilenceRequestSchema } from '../../../../../core/protocol/index.ts';
import {
  isSilenced,
  isSilencedThroughout,
  type Silences,
} from '../../../../../gateway/features/alerts/core/silences.ts';

const nightly = (timeZone: string | undefined): Silences => ({
  silences: [],
  recurringSilences: [{ device: 'f*', by: 'ada', between: '22:00-02:30', days: ['sat'] }],
  timeZone: () => timeZone,
});

it.each(['Europe/Berlin', 'America/St_Johns', 'Australia/Lord_Howe'])(
  'follows the local clock of %s all year',
  (timeZone) => {
    const random = seededRandom(timeZone);
    const format = new Intl.DateTimeFormat('en-GB', { timeZone, weekday: 'short', hour: '2-digit', minute: '2-digit' });
    for (
      let atMs = Date.UTC(2027, 0);
      atMs < Date.UTC(2028, 0);
      atMs += (Number(randomDigits(random, 1, 10)) % 180) * 60_000
    ) {
      const [day, time = ''] = format.format(atMs).split(/,? /);
      const isExpected = (day === 'Sat' && time >= '22:00') || (day === 'Sun' && time < '02:30');
      expect(isSilenced(nightly(timeZone), 'freezer/probe', atMs), `${atMs}`).toBe(isExpected);
    }
  },
);

it('covers no other device, no unknown time zone, and no excursion that began earlier', () => {
  const atMs = Date.parse('2027-01-02T23:00Z');
  expect([isSilenced(nightly('UTC'), 'oven', atMs), isSilenced(nightly(undefined), 'f', atMs)]).toEqual([false, false]);
  const covered = [1, 2, 168].map((hours) => isSilencedThroughout(nightly('UTC'), 'f', atMs - hours * 3_600_000, atMs));
  expect(covered).toEqual([true, false, false]);
});

it('takes only windows that have a length', () => {
  const read = (between: string) => alertSilenceRequestSchema.safeParse({ between }).data?.between;
  expect(['6:00-7:00', '00:00-24:00'].map(read)).toEqual(['06:00-07:00', '00:00-24:00']);
  expect(['6:00-06:00', '06:00', '24:00-01:00', '06:60-07:00'].filter(read)).toEqual([]);
});

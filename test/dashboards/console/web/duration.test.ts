import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { exactDuration } from '../../../../dashboards/console/web/format.ts';
import { durationMsOf } from '../../../../dashboards/console/web/input.ts';

it.each([
  ['30s', 30_000],
  [' 5 min ', 300_000],
  ['1h30m', 5_400_000],
  ['1.5d', 129_600_000],
  ['500ms', 500],
  ['0', 0],
  ['10 minutes', 600_000],
  ['1,5 Hours', 5_400_000],
  ['1 hour and 30 mins', 5_400_000],
])('reads %j', (text, ms) => expect(durationMsOf('Duration', text)).toBe(ms));

it.each(['', '5', '-5m', '5 months', '5M', '1h 30', 'm'])('refuses %j', (text) => {
  expect(() => durationMsOf('Duration', text)).toThrow('Duration must be a duration');
});

it('reads every duration that the page shows', async () => {
  await fc.assert(
    fc.property(fc.nat(), (ms) => durationMsOf('Duration', exactDuration(ms)) === ms),
    { seed: 30 },
  );
});

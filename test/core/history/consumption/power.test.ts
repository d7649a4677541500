import { describe, expect, it } from 'vitest';
import { SEED } from '../../../support/seed.ts';
import { sweep } from '../../../support/tier.ts';
import { clampOf, SAMPLINGS } from './powers.ts';
import { consumption, DAY_MS, HOUR_MS, type Options, type Reading, START_MS } from './site.ts';

const daysOf = async (readings: Reading[], { request, ...options }: Options = {}) =>
  (await consumption(readings, { metric: 'power', ...options, request: { counter: true, ...request } })).days;
/** A reading every 5 minutes. */
const steady = (value: number, fromHour: number, toHour: number): Reading[] =>
  Array.from({ length: (toHour - fromHour) * 12 }, (_, at) => [START_MS + fromHour * HOUR_MS + at * 300_000, value]);

describe('the energy of a power', () => {
  it.each(SAMPLINGS)('equals the true import and export, sampled: %s', async (sampling) => {
    for (let seed = SEED; seed < SEED + sweep(2, 200); seed++) {
      const { readings, days, gapErrorKwh } = clampOf(seed, sampling, 6);
      const found = await daysOf(readings);
      expect(
        found.map(({ note }) => note.includes('gap')),
        `seed ${seed}`,
      ).toEqual(days.map(({ hasGap }) => hasGap));
      for (const [at, day] of days.entries())
        for (const flow of ['imported', 'exported'] as const)
          expect(Math.abs(Number(found[at]?.[flow]) - day[flow]), `seed ${seed}`).toBeLessThan(
            day.hasGap ? gapErrorKwh : 1e-6,
          );
    }
  });

  it('has no figure within a gap, whatever the range', async () => {
    const readings = [...steady(1_000, 0, 12), ...steady(1_000, 20 * 24 + 18, 21 * 24 + 1)];
    const [before, ...after] = await daysOf(readings);
    expect([before, after[0]]).toMatchObject([
      { day: 0, amount: 12, note: 'gap' },
      { day: 20, amount: 6, note: 'gap' },
    ]);
    expect(await daysOf(readings, { request: { from: `${START_MS + 19 * DAY_MS}` } })).toEqual(after);
  });

  it('holds 0 W for a plug that falls silent when its load stops, but not for one that kept reporting', async () => {
    const [first, second] = [steady(2_000, 0, 1), steady(2_000, 50, 51)];
    expect((await daysOf([...first, [START_MS + HOUR_MS, 0], ...second]))[1]).toMatchObject({
      day: 1,
      amount: 0,
      note: 'estimated',
    });
    expect((await daysOf([...first, ...steady(0, 1, 2), ...second]))[1]).toMatchObject({ day: 2 });
  });

  it.each([false, true])('reverses the past too with a scale of -1 (expired: %s)', async (isExpired) => {
    const calibrations = () => [{ fromMs: START_MS + 30 * HOUR_MS, scale: -1 }];
    const days = await daysOf([...steady(-1_000, 0, 30), ...steady(1_000, 30, 49)], { calibrations, isExpired });
    const day = { imported: 24, exported: 0, note: isExpired ? 'estimated' : '' };
    expect(days.slice(0, 2)).toMatchObject([day, day]);
  });

  it('does not reverse a backfill twice', async () => {
    const readings = steady(1_000, 0, 25).map(
      ([ms, watts], at): Reading => (at % 3 ? [ms, watts, -watts] : [ms, -watts]),
    );
    const [day] = await daysOf(readings, { calibrations: () => [{ fromMs: START_MS + 2 * DAY_MS, scale: -1 }] });
    expect(day).toMatchObject({ imported: 24, exported: 0 });
  });

  it('still reads a running total that is named `power` as a total with --counter', async () => {
    const readings = steady(0, 0, 49).map(([ms], at): Reading => [ms, at === 20 ? 0 : 5_000 + at]);
    expect(await daysOf(readings)).toEqual(await daysOf(readings, { request: { kind: 'total' } }));
  });

  it('takes kW, and estimates from hour rollups', async () => {
    const options = { metric: 'load', describe: () => ({ unit: 'kW' }), isExpired: true };
    expect(await daysOf([...steady(2, 0, 30), ...steady(-1, 40, 48)], options)).toMatchObject([
      { amount: 48, note: 'estimated' },
      { imported: 12, exported: 8, note: 'estimated gap' },
    ]);
  });
});

import { expect, test } from 'vitest';
import { SEED } from '../../../support/seed.ts';
import { firstOf } from '../../../support/tier.ts';
import { KINDS, meterOf } from './meters.ts';
import { consumption, DAY_MS, START_MS } from './site.ts';

const [DAYS, METERS] = [20, 12];
const CASES = KINDS.flatMap((kind) => ['set', 'guessed'].map((how) => [kind, how] as const));

test.each(firstOf(CASES))(
  `each day of a faulty %s meter is right or flagged, with its kind %s (seed ${SEED})`,
  async (kind, how) => {
    const tally = { days: 0, right: 0, flagged: 0 };
    const wrong: string[] = [];
    for (let meter = 0; meter < METERS; meter++) {
      const { readings, truth, isRight, day, context } = meterOf(kind, SEED * 1_000 + meter, DAYS);
      const options = { metric: kind === 'daily' ? 'energy_today' : 'energy', kind: how === 'set' ? kind : undefined };
      const { days } = await consumption(readings, options);
      for (const { day, amount, note } of days.slice(1, -1)) {
        tally.days++;
        if (note !== '') tally.flagged++;
        if (isRight(day, amount)) tally.right++;
        else if (note === '') wrong.push(`day ${day}: ${amount} for ${truth[day]} ${context}`);
      }
      const [from, to] = [day, day + 1].map((each) => new Date(START_MS + each * DAY_MS).toISOString());
      const alone = await consumption(readings, { ...options, request: { from, to } });
      expect(alone.amounts, `day ${day} alone ${context}`).toEqual(
        days.filter((each) => each.day === day).map(({ amount }) => amount),
      );
    }
    expect(wrong).toEqual([]);
    expect(tally.days).toBeGreaterThan(0.95 * METERS * (DAYS - 2));
    if (how === 'guessed' && (kind === 'net' || kind === 'amount')) return;
    // These limits stop an implementation from passing by flagging every day as uncertain. Each meter's simulated faults affect only about
    // a fifth of its days.
    expect(tally.right / tally.days).toBeGreaterThan(0.75);
    expect(tally.flagged / tally.days).toBeLessThan(0.35);
  },
);

test.each(KINDS)(
  `the hour rollups of a faulty %s meter give each day within one step, or flag it (seed ${SEED})`,
  async (kind) => {
    let [days, right] = [0, 0];
    for (let meter = 0; meter < METERS; meter++) {
      const { readings, truth, stepMax, context } = meterOf(kind, SEED * 1_000 + meter, DAYS);
      for (const { day, amount, note } of (await consumption(readings, { kind, isExpired: true })).days.slice(1, -1)) {
        days++;
        if (Math.abs(Number(amount) - truth[day]!) <= stepMax) right++;
        else expect(note, `day ${day} ${context}`).not.toBe('');
      }
    }
    expect(right / days).toBeGreaterThan(0.75);
  },
);

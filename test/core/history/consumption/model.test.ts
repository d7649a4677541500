import { expect, test } from 'vitest';
import { seededRandom } from '../../../../core/random/index.ts';
import { SEED } from '../../../support/seed.ts';
import { consumption, DAY_MS, HOUR_MS, type Reading, START_MS } from './site.ts';

const KINDS = ['total', 'daily', 'net', 'amount'] as const;
const GLITCHES = ['stuck', 'zero', 'thousandfold', 'tenth', 'higher', 'lower', 'garbage'] as const;
const [DAYS, METERS] = [20, 12];

/** A true meter, its consumption per day, and what it reports with glitches, sleeps and resets. */
function meterOf(kind: (typeof KINDS)[number], seed: number) {
  const random = seededRandom(seed);
  const int = (max: number): number => Math.floor(random.next() * max);
  const stepMs = HOUR_MS / [1, 2, 4][int(3)]!;
  const perDay = DAY_MS / stepMs;
  const unit = [1, 100, 1_000][int(3)]!;
  const load = (['steady', 'thermostat', 'solar'] as const)[int(3)]!;
  const faults = [0, 1, 2].map((third) => ({
    type: kind === 'amount' ? 'sleep' : [...GLITCHES, 'sleep', 'reset'][int(9)]!,
    from: (1 + 6 * third) * perDay + int(4 * perDay),
    length: 1 + int([3, 12, kind === 'daily' ? 12 : 1.5 * perDay][int(3)]!),
  }));
  const truth = Array.from({ length: DAYS }, () => 0);
  const readings: Reading[] = [];
  let [total, isOn, stuck] = [kind === 'daily' ? 0 : 20_000 + int(1e6), false, 0];
  for (let at = 0; at < DAYS * perDay; at++) {
    const hour = ((at % perDay) * stepMs) / HOUR_MS;
    const sun = Math.max(0, Math.sin(((hour - 6) * Math.PI) / 12)) * (60 + int(40));
    if (int(4) === 0) isOn = !isOn;
    const used = { steady: 20 + int(60), thermostat: isOn ? 90 + int(10) : 1, solar: Math.round(sun) }[load];
    const step = kind === 'net' ? used + 5 - Math.round(2 * sun) : used;
    const fault = faults.find(({ from, length }) => at >= from && at < from + length);
    if (kind === 'daily' && hour === 0) total = 0;
    // Within a few steps of 0, a fault leaves no trace in the readings. So a net meter, which may stay there, is reset last.
    const canReset = kind === 'net' ? fault === faults[2] && Math.abs(total) > 1_000 : total > step;
    if (fault?.type === 'reset' && at === fault.from && canReset) total = 0;
    total += step;
    truth[Math.floor(at / perDay)]! += step / unit;
    if (at === fault?.from) stuck = total + 20_000;
    const wrong: Record<string, number> = {
      stuck,
      zero: 0,
      thousandfold: total * 1_000,
      tenth: Math.round(total / 10),
      higher: total + 2_000,
      lower: total - 2_000,
      garbage: int(2 ** 31),
    };
    // An inverter is off at night, and may wake up with yesterday's total.
    const isInverter = kind === 'daily' && load === 'solar';
    if (fault?.type === 'sleep' || (isInverter && (hour < 5 || hour > 19))) continue;
    const stale = isInverter && hour === 5 && int(6) === 0 ? readings.at(-1)?.[1] : undefined;
    const timeMs = START_MS + (kind === 'amount' ? at * stepMs : (at + 1) * stepMs - 1_000);
    readings.push([timeMs, stale ?? (kind === 'amount' ? step : (wrong[fault?.type ?? ''] ?? total)) / unit]);
  }
  // Within 2%, or a tenth of a step for a day that comes to little.
  const isRight = (day: number, amount: number | null): boolean =>
    amount !== null && Math.abs(amount - truth[day]!) <= Math.max(0.02 * Math.abs(truth[day]!), 10 / unit);
  return {
    readings,
    truth,
    isRight,
    stepMax: 100 / unit,
    day: 1 + int(DAYS - 2),
    context: JSON.stringify({ seed, load, perDay, faults }),
  };
}

const CASES = KINDS.flatMap((kind) => ['set', 'guessed'].map((how) => [kind, how] as const));

test.each(CASES)(
  `each day of a faulty %s meter is right or flagged, with its kind %s (seed ${SEED})`,
  async (kind, how) => {
    const tally = { days: 0, right: 0, flagged: 0 };
    const wrong: string[] = [];
    for (let meter = 0; meter < METERS; meter++) {
      const { readings, truth, isRight, day, context } = meterOf(kind, SEED * 1_000 + meter);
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
    // Flagging every day must not pass. Three faults touch about a fifth of the days.
    expect(tally.right / tally.days).toBeGreaterThan(0.75);
    expect(tally.flagged / tally.days).toBeLessThan(0.35);
  },
);

test.each(KINDS)(
  `the hour rollups of a faulty %s meter give each day within one step, or flag it (seed ${SEED})`,
  async (kind) => {
    let [days, right] = [0, 0];
    for (let meter = 0; meter < METERS; meter++) {
      const { readings, truth, stepMax, context } = meterOf(kind, SEED * 1_000 + meter);
      for (const { day, amount, note } of (await consumption(readings, { kind, isExpired: true })).days.slice(1, -1)) {
        days++;
        if (Math.abs(Number(amount) - truth[day]!) <= stepMax) right++;
        else expect(note, `day ${day} ${context}`).not.toBe('');
      }
    }
    expect(right / days).toBeGreaterThan(0.75);
  },
);

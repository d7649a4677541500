import { describe, expect, it } from 'vitest';
import { seededRandom } from '../../../../core/base/random/index.ts';
import {
  type Days,
  decodeSteps,
  encodeSteps,
  joinDays,
  packDays,
} from '../../../../core/history/consumption/day-steps.ts';
import { type MeterEnd, stepsOf } from '../../../../core/history/consumption/index.ts';
import { billOf, type Price, SpotPrices } from '../../../../core/history/costs/index.ts';
import {
  ALL_TIME,
  type ConsumptionQuery,
  consumptionOf,
  periodsOf,
  type Source,
} from '../../../../core/history/index.ts';
import { SEED } from '../../../support/seed.ts';
import { firstOf, sweep } from '../../../support/tier.ts';
import { KINDS, meterOf } from './meters.ts';
import { DAY_MS, type Reading, START_MS } from './site.ts';

type Kind = (typeof KINDS)[number];
const timeZone = 'UTC';
const DAYS = periodsOf('1d', timeZone);
const RATES = [{ from: '22:15', to: '06:00', amount: 0.1 }];
const PRICE = { from: '2000-01-01', amount: 0.3, currency: 'EUR', per: 'kWh', rates: RATES } as Price;

const sourceOf = (readings: Reading[]): Source => ({
  ...({} as Source),
  lastPositiveMs: async () => undefined,
  async *rows({ fromMs }) {
    yield readings.filter(([ms]) => ms >= fromMs);
  },
});

async function figuresOf(source: Source, query: ConsumptionQuery) {
  const { onShare, close } = billOf([PRICE], { unit: 'kWh', kind: query.kind }, timeZone, new SpotPrices(() => []));
  const [texts, numbers] = [[] as string[], [] as number[]];
  for await (const period of consumptionOf(source, { ...query, onShare })) {
    numbers.push(close(period)[0] ?? -1, period.amount ?? -1, period.exported ?? -1);
    texts.push(`${period.fromMs} ${[...period.notes]}`);
  }
  return { texts, numbers };
}

/** Delivers the readings from `start` on in batches. Returns how many batches needed a full recomputation instead of an append. */
async function follow(kind: Kind, readings: Reading[], start: number, batchMax: number, seed: string): Promise<number> {
  const random = seededRandom(seed);
  const query = {
    ...ALL_TIME,
    device: 'm',
    field: 'energy',
    kind,
    timeZone,
    periods: DAYS,
    isGuess: random.below(2) === 0,
  };
  let [end, days, appended, batches] = [{} as MeterEnd, new Map() as Days, 0, 0];
  for (let count = start; count < readings.length; count += 1 + random.below(batchMax), batches++) {
    const source = sourceOf(readings.slice(0, count));
    if (end.tail) await packDays(stepsOf(source, query, end), query, days);
    if (end.tail && !('isUnproven' in end.tail)) appended++;
    else {
      end = {};
      days = await packDays(stepsOf(source, query, end), query);
    }
    end = JSON.parse(JSON.stringify(end));
    for (const [ms, steps] of days) days.set(ms, decodeSteps(ms, encodeSteps(ms, steps)));
    const isLong = readings[count]![0] - START_MS > 6 * DAY_MS;
    const every = ['1d', '1d', '1w', '1mo', '1h', '15m'][random.below(isLong ? 4 : 6)]!;
    const asked = { ...query, periods: periodsOf(every, timeZone) };
    const want = await figuresOf(source, asked);
    const have = await figuresOf(source, { ...asked, steps: joinDays(days, query) });
    const context = `${seed}: ${count} readings by ${every}`;
    expect(have.texts.join('\n'), context).toBe(want.texts.join('\n'));
    const isWrong = (one: number, at: number) => !(Math.abs(one - have.numbers[at]!) <= 1e-9 * (1 + Math.abs(one)));
    expect(want.numbers.filter(isWrong), context).toEqual([]);
  }
  return batches - appended;
}

/** A meter whose load, interval and faults change at random. */
function erratic(kind: Kind, seed: string): Reading[] {
  const random = seededRandom(seed);
  const pick = (...all: number[]): number => all[random.below(all.length)]!;
  const [stepMs, rarity] = [pick(10_000, 200_000, 1_800_000, 5_000_000), pick(30, 200, 1_000)];
  let [ms, total, load, error] = [START_MS, pick(0, 50, 1e5, 1e7), pick(0, 1), 0];
  return Array.from({ length: 700 }, (): Reading => {
    const isRare = (): boolean => random.below(rarity) === 0;
    const steps = isRare() ? pick(2, 20, 300) : 1;
    const day = DAYS.at(ms);
    ms += Math.min(9 * DAY_MS, steps * stepMs) + random.below(stepMs / 8);
    if (random.below(25) === 0) load = pick(0, 0, 0.3, 1, 4, 30, kind === 'net' ? -5 : 8);
    const step = steps * load * (0.5 + random.next()) * (isRare() ? pick(6, 12, 2_000) : 1);
    total = step + (kind === 'amount' || (kind === 'daily' && ms >= day.toMs) || isRare() ? 0 : total);
    if (isRare() || (error !== 0 && random.below(20) === 0)) error = error ? 0 : pick(-1, -9, -60, 40, 1e4, -total);
    return [ms, Math.round(total + error) / 10];
  });
}

describe.each(firstOf(KINDS))(`the stored steps of a meter of kind %s (seed ${SEED})`, (kind) => {
  it('give the figures, notes and costs of a computation from scratch after each batch', async () => {
    for (let round = 0; round < sweep(2, 30); round++) {
      const seed = `${SEED} ${kind} ${round}`;
      await follow(kind, erratic(kind, seed), 1, 30, seed);
      if (round % 4 === 0) await follow(kind, meterOf(kind, seededRandom(seed).below(1e6), 18).readings, 1, 60, seed);
    }
  });

  it('continue without a window through idle hours and coarse steps, days after a glitch', async () => {
    let total = kind === 'daily' ? 0 : 80_000;
    const readings = Array.from({ length: 12 * 144 }, (_, at): Reading => {
      const step = [0, 0.3, 9, kind === 'net' ? -4 : 0][Math.floor(at / 24) % 4]!;
      total = kind === 'amount' || (kind === 'daily' && at % 144 === 0) ? step : total + step;
      return [START_MS + at * 600_000, at === 1_210 ? 0 : Math.floor(total) / 10];
    });
    expect(await follow(kind, readings, 11 * 144 + 20, 20, 'steady')).toBe(1);
  });
});

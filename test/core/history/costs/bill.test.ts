import { expect, it } from 'vitest';
import { tableEncoder } from '../../../../cli/commands/data/table.ts';
import { seededRandom } from '../../../../core/base/random/index.ts';
import { pricesOf } from '../../../../core/history/costs/index.ts';
import { csvEncoder, type ExportStart, eventLine, type Price, readEvents } from '../../../../core/history/index.ts';
import { collect } from '../collect.ts';
import { consumption, DAY_MS, HOUR_MS, type Options, type Reading, START_MS } from '../consumption/site.ts';

const BASE: Price = {
  quantity: 'electricity',
  from: '2026-01-01',
  amount: 0.5,
  currency: 'EUR',
  per: 'kWh',
  rates: [],
};
const OWN: Price = { ...BASE, quantity: undefined, device: 'meter', metric: 'energy' };
const NIGHT: Price = { ...BASE, rates: [{ from: '22:30', to: '06:30', amount: 0.2 }] };
/** One unit an hour, for two days. */
const STEADY = Array.from({ length: 49 }, (_, at): Reading => [START_MS + at * HOUR_MS, 500 + at]);

async function billed(readings: Reading[], prices: Price[] | undefined, options: Options = {}) {
  const result = await consumption(readings, { ...options, prices, request: { cost: true, ...options.request } });
  const rows = result.events.flatMap((event) => (event.type === 'rows' ? event.rows : []));
  return { ...result, rows, costs: rows.map((row) => row.at(-3)) };
}

it.each([
  ['Europe/Berlin', '2026-03-29'],
  ['Europe/Berlin', '2026-10-25'],
  ['America/Santiago', '2026-09-06'],
  ['America/Santiago', '2026-04-05'],
  ['Australia/Lord_Howe', '2026-04-05'],
  ['Asia/Kathmandu', '2026-03-01'],
])('agrees with a bill of every five minutes in %s around %s', async (timeZone, date) => {
  const format = new Intl.DateTimeFormat('sv', { timeZone, dateStyle: 'short', timeStyle: 'short' });
  const slots = Array.from({ length: 5 * 288 }, (_, at) => Date.parse(date) - 2 * DAY_MS + at * 300_000);
  const clocks = slots.map((ms) => format.format(ms).split(' ') as [string, string]);
  for (let seed = 1; seed <= 8; seed++) {
    const random = seededRandom(seed);
    const [evening, morning] = [`2${random.below(4)}:30`, `0${random.below(4)}:${15 * (1 + random.below(3))}`];
    const rates = [
      { from: evening, to: morning, amount: 0.1 },
      { from: '12:00', to: '13:05', amount: -0.05 },
    ];
    const prices = [
      { ...BASE, rates },
      { ...BASE, from: date, amount: 0.8, rates: rates.slice(0, 1) },
    ];
    const rateAt = (day: string, time: string) =>
      time >= evening || time < morning ? 0.1 : day >= date ? 0.8 : time >= '12:00' && time < '13:05' ? -0.05 : 0.5;
    const [readings, expected] = [[] as Reading[], new Map<string, number>()];
    let [totalWh, stepWh] = [1e6, 0];
    for (const [at, [day, time]] of clocks.entries()) {
      if (at === 0 || random.below(seed * seed) === 0) {
        readings.push([slots[at]!, totalWh]);
        stepWh = 50 + random.below(50);
      }
      totalWh += stepWh;
      expected.set(day, (expected.get(day) ?? 0) + (stepWh / 1_000) * rateAt(day, time));
    }
    readings.push([slots.at(-1)! + 300_000, totalWh]);
    const options = { timeZone, describe: () => ({ unit: 'Wh' }) };
    const days = [...expected.values()];
    expect((await billed(readings, prices, options)).costs, `seed ${seed}`).toEqual(
      days.map((cost) => expect.closeTo(cost, 6)),
    );
    for (const every of ['1h', '1mo']) {
      const { costs } = await billed(readings, prices, { ...options, request: { every } });
      expect(costs.map(Number).reduce((a, b) => a + b)).toBeCloseTo(
        days.reduce((a, b) => a + b),
        5,
      );
    }
  }
});

it.each<[string, Price[] | undefined, Options, (number | null)[]]>([
  ['no price', [], {}, [null, null]],
  ['unreadable prices', undefined, {}, [null, null]],
  ['a price of 0', [{ ...BASE, amount: 0 }], {}, [0, 0]],
  ['a late start', [{ ...BASE, from: '2026-03-03' }], {}, [null, 12]],
  ['a partly priced month', [{ ...BASE, from: '2026-03-03' }], { request: { every: '1mo' } }, [null]],
  ['two currencies', [BASE, { ...BASE, from: '2026-03-03', currency: 'USD' }], { request: { every: '1mo' } }, [null]],
  ['an own price', [BASE, { ...OWN, from: '2026-03-03', amount: 1 }], {}, [12, 24]],
  ['an older own price', [BASE, { ...OWN, from: '2020-01-01', amount: 1 }], {}, [24, 24]],
  ['litres', [{ ...OWN, per: 'm³', amount: 2 }], { describe: () => ({ unit: 'litres' }) }, [0.048, 0.048]],
  ['a unit that changed', [OWN], { describe: () => ({ unit: 'L' }) }, [null, null]],
  ['rollups', [NIGHT], { isExpired: true }, [9.6, 9.6]],
])('bills %s', async (_, prices, options, expected) => {
  const { costs, warning } = await billed(STEADY, prices, options);
  expect([costs, warning.includes('prices')]).toEqual([expected, prices === undefined]);
});

it("bills a net meter's import, and amounts at their timestamps", async () => {
  const net = STEADY.map(([ms], at): Reading => [ms, 500 - Math.abs(at - 30)]);
  expect((await billed(net, [BASE], { kind: 'net' })).costs).toEqual([12, 3]);
  const amounts = STEADY.map(([ms]): Reading => [ms, 1]);
  expect((await billed(amounts, [NIGHT], { kind: 'amount' })).costs).toEqual([9.6, 9.6, 0.2]);
});

it('spreads a very long gap over the rates, as an estimate', async () => {
  const { rows } = await billed([STEADY[0]!, [START_MS + 200 * DAY_MS, 5_300]], [NIGHT]);
  expect([rows[9]!.at(-3), rows[9]![9]]).toEqual([9.6, 'estimated cost-estimated']);
});

it.each([
  ['barn', 'energy', 'kWh', ['electricity']],
  ['barn', 'energy_export', 'kWh', []],
  ['gasmeter', 'total', 'm³', ['gas']],
  ['barn', 'gas_energy', 'kWh', ['gas']],
  ['gas-boiler-plug', 'energy', 'kWh', []],
  ['gas-boiler', 'water', 'L', []],
  ['heat-meter', 'energy', 'kWh', []],
  ['heat-pump', 'energy', 'kWh', ['electricity']],
  ['gaststube-plug', 'energy', 'kWh', ['electricity']],
  ['pvc-tunnel', 'energy', 'kWh', ['electricity']],
  ['pv2', 'energy', 'kWh', []],
  ['barn', 'water_total', 'L', ['water']],
  ['water-pump', 'energy', 'Wh', ['electricity']],
  ['diesel', 'volume', 'L', []],
])('takes %s %s in %s for %j', (device, metric, unit, expected) => {
  const all = (['electricity', 'water', 'gas'] as const).map((quantity) => ({ ...BASE, quantity }));
  expect(pricesOf(all, { device, metric, unit }).map(({ quantity }) => quantity)).toEqual(expected);
});

it('adds its columns last, and only when asked', async () => {
  const plain = await consumption(STEADY);
  expect(await consumption(STEADY, { prices: [BASE] })).toEqual(plain);
  const { events, rows } = await billed(STEADY, [{ ...BASE, from: '2026-03-03' }]);
  expect(await collect(readEvents(new Response(events.map(eventLine).join(''))))).toEqual(events);
  const [start, before] = [events[0], plain.events[0]] as [ExportStart, ExportStart];
  expect(csvEncoder(start).head).toBe(csvEncoder(before).head.replace('\n', ',cost,currency,price\n'));
  const table = tableEncoder(start);
  expect(table.rows(rows) + table.end?.()).toMatch(
    /COST +PRICE\n.* \? +no-price\n.* €12\.00 +electricity\nTotal +48 +\?\n$/,
  );
});

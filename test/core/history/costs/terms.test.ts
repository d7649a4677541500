import { expect, it } from 'vitest';
import { ratesOf, spotOf } from '../../../../cli/commands/price/terms.ts';
import { billOf, type Price, pricesOf, SpotPrices } from '../../../../core/history/index.ts';
import { priceSchema } from '../../../../core/operations/prices.ts';
import { withRoles } from '../../../../gateway/features/prices/supply.ts';
import { consumption, DAY_MS, HOUR_MS, type Options, type Reading, START_MS } from '../consumption/site.ts';

const METER = { device: 'meter', metric: 'energy', unit: 'kWh', kind: 'total' };
const NAME = { device: 'meter', metric: 'energy' };
const BASE: Price = {
  quantity: 'electricity',
  from: '2026-01-01',
  amount: 0.5,
  currency: 'EUR',
  per: 'kWh',
  rates: [],
};
const STANDING: Price = { ...BASE, meter: NAME, standing: { amount: 31, per: 'month' } };
const READINGS = [0.5, 1.5].map((days, at): Reading => [START_MS + days * DAY_MS, 100 + 4 * at]);

async function costsOf(prices: Price[], options: Options = {}, readings = READINGS) {
  const { events, warning } = await consumption(readings, {
    ...options,
    prices,
    request: { cost: true, ...options.request },
  });
  return {
    warning,
    costs: events.flatMap((event) => (event.type === 'rows' ? event.rows.map((row) => row.at(-3)) : [])),
  };
}

it.each([
  [['mon-fri 11-01..03-31 16:00-19:00=3', '11-01..03-31=2', '22:00-6:00=1'], undefined],
  [['12-25..12-25=1', '01-01..12-31=2'], undefined],
  [['11-01..03-31=2', 'mon 12-01..01-31 16:00-19:00=3'], 'would never apply'],
  [['sat 10:00-12:00=1', 'sat 11:00-13:00=2'], 'overlap'],
  [['=1'], 'same time'],
  [['31-03..01-11=1'], 'month and day'],
])('checks the rates %j', (texts, fault) => {
  const { error } = priceSchema.safeParse({ ...BASE, rates: texts.flatMap((text) => ratesOf(text)) });
  expect(error?.message).toEqual(fault && expect.stringContaining(fault));
});

it('charges for the days between and after sparse amounts, up to today', async () => {
  const amounts = [0.5, 3.5].map((days): Reading => [START_MS + days * DAY_MS, 4]);
  const options = { kind: 'amount', nowMs: START_MS + 5.5 * DAY_MS } as const;
  expect((await costsOf([STANDING], options, amounts)).costs).toEqual([3, 1, 1, 3, 1, 1]);
  expect((await costsOf([STANDING], { ...options, request: { every: '1mo' } }, amounts)).costs).toEqual([10]);
});

it('ends a credit with the next price, and never bills the export as use', async () => {
  const prices = [
    { ...BASE, credit: { amount: 0.1, meter: NAME } },
    { ...BASE, from: '2026-03-03' },
  ];
  expect((await costsOf(prices)).costs).toEqual([-0.2, null]);
  expect(pricesOf(withRoles([BASE], [{ ...NAME, role: 'solar' }]), METER)).toEqual([]);
});

it('neither uses nor names a price that the user may not see', async () => {
  const prices = [{ ...BASE, spot: spotOf('market:price,1h') }];
  const readings = [0, 1].map((at): Reading => [START_MS + at * HOUR_MS, 100 + at, 2]);
  expect((await costsOf(prices, { nowMs: START_MS }, readings)).costs).toEqual([2.5]);
  const hidden = await costsOf(prices, { nowMs: START_MS, sees: (device) => device === 'meter' }, readings);
  expect(hidden).toEqual({ costs: [null], warning: expect.stringMatching(/^(?!.*market).*no access/) });
});

it.each([
  ['1h', 4, 3.5, ['cost-estimated']],
  ['15m', 4, 2.5, ['cost-estimated']],
  ['15m', 3, null, ['no-price']],
])("takes a price of %s from an hour's rollup of %i readings", async (interval, count, cost, notes) => {
  const prices = [{ ...BASE, spot: spotOf(`market:price,${interval}`) }];
  const spots = new SpotPrices(() => [
    [{ timeMs: START_MS, widthMs: HOUR_MS, min: 1, max: 3, sum: 8, count, last: 3 }],
  ]);
  const period = { fromMs: START_MS, toMs: START_MS + HOUR_MS, amount: 1, notes: new Set<string>() };
  await spots.load(prices, [period.fromMs, period.toMs]);
  const bill = billOf(prices, METER, 'UTC', spots);
  bill.onShare(period.fromMs, period.toMs, 1, period.toMs);
  expect([bill.close(period)[0], [...period.notes]]).toEqual([cost, notes]);
});

async function billed(prices: Price[], timeZone: string, from: string, hours: number, market: number[][] = []) {
  const fromMs = Date.parse(from);
  const period = { fromMs, toMs: fromMs + hours * HOUR_MS, amount: hours, notes: new Set<string>() };
  const reported = market.flatMap((values, hour) =>
    values.map((last, at) => ({
      timeMs: fromMs + (hour - 1) * HOUR_MS + at,
      widthMs: 0,
      min: last,
      max: last,
      sum: last,
      count: 1,
      last,
    })),
  );
  const spots = new SpotPrices((_, [startMs]) => [reported.filter(({ timeMs }) => timeMs >= startMs)]);
  await spots.load(prices, [fromMs, period.toMs]);
  const bill = billOf(pricesOf(prices, METER), METER, timeZone, spots);
  for (let ms = fromMs; ms < period.toMs; ms += HOUR_MS / 2) bill.onShare(ms, ms + HOUR_MS / 2, 0.5, ms + HOUR_MS / 2);
  return [bill.close(period)[0], ...period.notes];
}

const TARIFFS = {
  'Economy 7': ['Europe/London', true, '00:30-07:30=1'],
  'Australian off-peak': ['Australia/Sydney', true, '22:00-07:00=1'],
  'summer peak': ['America/Los_Angeles', false, '06-01..09-30 16:00-21:00=1000', '06-01..09-30=100', '16:00-21:00=1'],
  'five nights': ['Europe/Berlin', false, 'mon-fri 22:00-24:00=1', 'tue-sat 00:00-06:00=1'],
} as const;

it.each([
  ['Economy 7', '2026-01-15T00:30Z', 7, 7],
  ['Economy 7', '2026-03-29T00:30Z', 7, 7],
  ['Economy 7', '2026-07-15T01:30+01:00', 7, 7],
  ['Economy 7', '2026-10-09T23:00+01:00', 2, 10.5],
  ['Australian off-peak', '2026-01-15T23:00+11:00', 9, 9],
  ['summer peak', '2026-09-30T20:00-07:00', 21, 1_461],
  ['five nights', '2026-07-17T22:00+02:00', 25, 178],
] as const)('bills 1 kW under %s from %s for %i hours', async (name, from, hours, cost) => {
  const [timeZone, winterTime, ...texts] = TARIFFS[name];
  const price = priceSchema.parse({ ...BASE, amount: 10, winterTime, rates: texts.flatMap((text) => ratesOf(text)) });
  expect(await billed([price, { ...BASE, from: '2026-10-10' }], timeZone, from, hours)).toEqual([cost]);
});

it.each([
  ['a late poll', [7, 2, 2], []],
  ["tomorrow's prices", [3, 9, -1, 2], ['cost-estimated']],
])('judges an hour that has %s', async (_, values, notes) => {
  const prices = [{ ...BASE, spot: spotOf('market:price,1h') }];
  expect(await billed(prices, 'UTC', '2026-03-02T00:00Z', 1, [[7], values])).toEqual([2.5, ...notes]);
});

it.each([
  ['export', 'total', 4, -0.2],
  ['grid', 'net', -4, -0.2],
  ['export', 'net', -4, null],
] as const)('credits a second %s meter of the kind %s', async (role, kind, rise, cost) => {
  const price = { ...STANDING, meter: undefined, credit: { amount: 0.1 } };
  const prices = withRoles(
    [price],
    ['first', 'meter'].map((device) => ({ ...NAME, device, role })),
  );
  const readings = READINGS.map(([ms], at): Reading => [ms, 100 + rise * at]);
  expect((await costsOf(prices, { kind }, readings)).costs).toEqual([cost, cost]);
});

it("keeps the standing charge when a meter's night register has its own price", () => {
  const night = { ...NAME, metric: 'night' };
  const saved = [
    { ...STANDING, meter: undefined },
    { ...BASE, ...night, quantity: undefined },
  ];
  const prices = withRoles(
    saved,
    [night, NAME].map((name) => ({ ...name, role: 'grid' })),
  );
  expect(pricesOf(prices, METER)).toMatchObject([{ standing: STANDING.standing }]);
});

it("keeps a price per unit, set before the metric's name gave it a unit", () => {
  const price = { ...BASE, quantity: undefined, device: 'meter', metric: 'gas_m3', per: 'unit' };
  expect(pricesOf([price], { ...price, unit: 'm³' })).toMatchObject([{ per: 'm³' }]);
  expect(pricesOf([price], { ...price, unit: 'kWh' })).toMatchObject([{ per: 'unit' }]);
});

import { expect, it } from 'vitest';
import { ratesOf, spotOf } from '../../../../cli/commands/price/terms.ts';
import { billOf, type Price, pricesOf, SpotPrices, withRoles } from '../../../../core/history/index.ts';
import { priceSchema } from '../../../../core/operations/prices.ts';
import { storedPricesSchema, wrapped } from '../../../../gateway/settings/stored-prices.ts';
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
  ['1h', 4, 3.5, []],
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

it('gives no cost at a node that does not know its terms', async () => {
  const prices = [BASE, { ...STANDING, from: '2026-03-03' }];
  const stored = prices.map(wrapped);
  expect(storedPricesSchema.parse(stored)).toEqual(prices);
  const released = priceSchema.omit({ meter: true, standing: true }).array();
  expect((await costsOf(released.parse(stored))).costs).toEqual([1, null]);
});

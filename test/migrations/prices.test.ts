import { expect, it } from 'vitest';
import { recordOf } from '../../gateway/settings/record.ts';
import { migratedEntries } from '../../migrations/kv.ts';

const [PRICES, SPARE] = ['lattice/site/prices', 'lattice/site/spare-prices'];
const plain = (from: string) => ({ quantity: 'gas', from, amount: 1, currency: 'EUR', per: 'kWh', rates: [] });
const terms = (from: string) => ({ ...plain(from), standing: { amount: 2, per: 'day' } });
const placeholder = (from: string) => ({
  quantity: 'gas',
  from,
  currency: 'EUR',
  amount: 0,
  per: '(needs a release after 0.4.0)',
});
const wrapped = (from: string) => ({ ...placeholder(from), terms: terms(from) });
const [JAN, FEB, MAR] = ['2026-01-01', '2026-02-01', '2026-03-01'];

function pricesAfter(prices: object[], spare: string): unknown {
  const entries = migratedEntries([
    { key: PRICES, value: JSON.stringify(prices) },
    { key: SPARE, value: spare },
  ]);
  expect(entries.map(({ key }) => key)).toEqual([PRICES]);
  // A crash may leave the spare copy beside the migrated list.
  expect(migratedEntries([...entries, { key: SPARE, value: spare }])).toEqual(entries);
  return recordOf(entries as never, { id: 'a', members: [], retention: {} }).prices;
}

it('takes each price out of its placeholder', () => {
  const stored = [wrapped(JAN), plain(FEB)];
  for (const spare of [JSON.stringify(stored), '[{', '[null]'])
    expect(pricesAfter(stored, spare)).toEqual([terms(JAN), plain(FEB)]);
});

it('restores the terms that 0.4.0 dropped, but no price that it replaced or removed', () => {
  const spare = JSON.stringify([JAN, FEB, MAR].map(wrapped));
  expect(pricesAfter([{ ...placeholder(JAN), rates: [] }, plain(FEB)], spare)).toEqual([terms(JAN), plain(FEB)]);
});

it('keeps a placeholder whose terms are lost, so that the preceding price ends', () => {
  expect(pricesAfter([plain(JAN), placeholder(FEB)], '[]')).toMatchObject([plain(JAN), placeholder(FEB)]);
});

it.each(['[{', '{}', '[null]', '7'])('leaves the damaged list %s as it is', (value) => {
  expect(migratedEntries([{ key: PRICES, value }])).toEqual([{ key: PRICES, value }]);
});

/*
 * 0.5.0 to 0.7.0 stored a price that 0.4.0 would have misread as the `terms` of a placeholder price. 0.4.0 dropped `terms` when it edited the
 * list, so they also wrote a spare copy of the list.
 */
import { tryParseJson } from '../core/base/bytes/index.ts';
import { editJson, type Stored } from './json.ts';
import type { KvMigration } from './kv-migration.ts';

const SPARE = 'lattice/site/spare-prices';
const PLACEHOLDER_UNIT = '(needs a release after 0.4.0)';

const idOf = (price: Stored): string => `${price?.quantity ?? `${price?.device}:${price?.metric}`} ${price?.from}`;

/** A placeholder whose terms are lost stays. No meter has its unit, so it gives no cost, where the preceding price would give a wrong one. */
function unwrapPrices(value: string, _key: string, spare = ''): string {
  const copy = tryParseJson(spare);
  const spares: Stored[] = Array.isArray(copy) ? copy : [];
  return editJson((prices) => {
    for (const [at, price] of prices.entries()) {
      const isStripped = price.per === PLACEHOLDER_UNIT && !price.terms;
      const whole = (isStripped && spares.find((each) => idOf(each) === idOf(price))) || price;
      prices[at] = whole.terms ?? whole;
    }
  })(value);
}

export const PRICE_MIGRATIONS: KvMigration[] = [
  { keys: 'lattice/site/prices', companion: SPARE, migrate: unwrapPrices },
  { keys: SPARE, migrate: () => undefined },
];

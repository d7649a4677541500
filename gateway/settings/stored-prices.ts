/*
 * Release 0.4.0 ignores the fields of a price that it does not know, and would show a wrong cost. A price with such fields is therefore
 * stored inside a placeholder price, whose unit matches no counter.
 */
import { z } from 'zod';
import { namesIn, type Price } from '../../core/history/index.ts';
import { priceSchema } from '../../core/operations/prices.ts';

const isBeyondOldNodes = (price: Price): boolean =>
  Boolean(price.standing || price.credit || namesIn(price).length > 0) ||
  price.rates.some(({ days, season }, at) => days || season || at >= 8);

export function wrapped(terms: Price): object {
  const { quantity, device, metric, from, currency } = terms;
  const placeholder = { quantity, device, metric, from, currency, amount: 0, per: '(needs a release after 0.4.0)' };
  return isBeyondOldNodes(terms) ? { ...placeholder, terms } : terms;
}

export const unwrapped = (all: unknown): unknown => (Array.isArray(all) ? all.map((each) => each?.terms ?? each) : all);
export const storedPricesSchema = z.preprocess(unwrapped, priceSchema.array());

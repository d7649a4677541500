import { type Meter, namesIn, type Price, priceId } from '../../../core/history/index.ts';
import { PRICES, priceSchema } from '../../../core/operations/prices.ts';
import { section } from '../../collections/index.ts';
import type { Needs } from '../../wiring/index.ts';
import { checkedPrice, withKeptTerms } from './check.ts';
import { PRICES_MAX } from './prices.ts';

/** A price in a file is whole, so it keeps no term of the one before. */
const NO_TERMS = { winterTime: null, spot: null, meter: null, standing: null, credit: null };

export const pricesSection = (site: Needs<'devices' | 'state'>) =>
  section({
    key: 'prices',
    follows: ['meters'],
    schema: priceSchema.partial({ per: true }).strict(),
    max: PRICES_MAX,
    idOf: (price) => priceId(price as Price),
    read: async (call) => (await call(PRICES.list)).prices,
    check(price, plan) {
      const meters = [...plan.after<Meter>('meters').values()];
      return checkedPrice({ ...site, plan }, withKeptTerms(price, []), meters, true);
    },
    refs: (price) => [price, ...namesIn(price as Price)],
    write: (price, call) => call(PRICES.set, { body: { ...NO_TERMS, ...price, mayWait: true } }),
    remove: ({ quantity, device, metric, from }, call) =>
      call(PRICES.remove, { body: { quantity, device, metric, from } }),
  });

import { LatticeError } from '../../../core/errors/index.ts';
import { type Price, priceId } from '../../../core/history/index.ts';
import { PRICES, priceSchema } from '../../../core/operations/prices.ts';
import type { Act } from '../../cluster/audit-log/index.ts';
import type { Collection, Declaration } from '../../collections/index.ts';
import type { LiveSettings } from '../../settings/live-settings.ts';
import { KEYS } from '../../settings/record.ts';

/** They share one KV value, so that a damaged record cannot put an older price in force. */
const PRICES_MAX = 250;
const READ_TIMEOUT_MS = 1_000;

export const PRICE_LIST: Declaration<Price[]> = {
  name: 'price',
  prefix: KEYS.prices,
  head: KEYS.head,
  schema: priceSchema.array(),
  refs: (prices) => prices,
  moved(prices, { kind, from, to, site, isMerge }) {
    if (kind !== 'device' || site) return prices;
    const moved = prices.flatMap((price) => (price.device === from ? { ...price, device: to } : []));
    const others = prices.filter(({ device }) => device !== from);
    return sorted(isMerge ? [...moved, ...others] : [...others, ...moved]);
  },
  moveAct: PRICES.set.audit,
};

/** Without a quorum, this gateway's copy. Undefined if the prices are damaged or not loaded yet. */
export async function readPrices(settings: LiveSettings): Promise<Price[] | undefined> {
  const copy = () => (settings.state === 'unloaded' ? undefined : settings.record);
  return (await settings.read({ timeoutMs: READ_TIMEOUT_MS }).catch(copy))?.prices;
}

export async function changePrices(list: Collection<Price[]>, act: Act, edit: (all: Price[]) => Price[]) {
  const prices = await list.change('', act, (all = []) => {
    const after = sorted(edit(all));
    if (after.length > PRICES_MAX) throw new LatticeError('USAGE', `A site can have ${PRICES_MAX} prices.`);
    return after;
  });
  return { prices };
}

/** Of two prices with the same id, the later in the list wins. */
function sorted(prices: Price[]): Price[] {
  const byId = new Map(prices.map((price) => [priceId(price), price]));
  return [...byId.keys()].sort().map((id) => byId.get(id) as Price);
}

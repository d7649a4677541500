import { LatticeError } from '../../../core/base/errors/index.ts';
import { namesIn, type Price, priceId, withDevices } from '../../../core/history/index.ts';
import { PRICES, priceSchema } from '../../../core/operations/prices.ts';
import type { Act } from '../../cluster/audit-log/index.ts';
import { type Collection, type Declaration, withRevision } from '../../collections/index.ts';
import type { LiveSettings } from '../../settings/live-settings.ts';
import { KEYS, type SettingsRecord } from '../../settings/record.ts';
import { withRoles } from './supply.ts';

/**
 * Limit on the number of prices, since all share one KV value. They are not stored separately, because skipping one damaged record would
 * silently leave the preceding price in force.
 */
export const PRICES_MAX = 250;
const READ_TIMEOUT_MS = 1_000;

export const PRICE_LIST: Declaration<Price[]> = {
  name: 'price',
  prefix: KEYS.prices,
  head: KEYS.head,
  schema: priceSchema.array(),
  refs: (prices) =>
    prices.flatMap((price) => [price, ...namesIn(price).map((name) => ({ ...name, part: `for ${priceId(price)}` }))]),
  moved(prices, { kind, from, to, site, isMerge }) {
    if (kind !== 'device' || site) return prices;
    const moved = prices.filter(({ device }) => device === from);
    const others = prices.filter(({ device }) => device !== from);
    const all = isMerge ? [...moved, ...others] : [...others, ...moved];
    return sorted(all.map((price) => withDevices(price, (device) => (device === from ? to : device))));
  },
  moveAct: PRICES.set.audit,
};

/** Reads the site's settings. Without a quorum, returns this gateway's cached copy, or undefined if that is not loaded yet. */
export function readRecord(settings: LiveSettings): Promise<SettingsRecord | undefined> {
  const copy = () => (settings.state === 'unloaded' ? undefined : settings.record);
  return settings.read({ timeoutMs: READ_TIMEOUT_MS }).catch(copy);
}

/** The prices, completed from the meters' roles (such as `grid` or `solar`). Undefined if the saved prices or roles are damaged. */
export const pricesIn = ({ prices, meters }: Partial<SettingsRecord> = {}): Price[] | undefined =>
  prices && meters && withRoles(prices, meters);

export const readPrices = async (settings: LiveSettings) => pricesIn(await readRecord(settings));

export async function changePrices(list: Collection<Price[]>, act: Act, edit: (all: Price[]) => Price[]) {
  const prices = await list.change('', act, (all = []) => {
    const after = sorted(edit(all));
    if (after.length > PRICES_MAX) throw new LatticeError('USAGE', `A site can have ${PRICES_MAX} prices.`);
    return after;
  });
  return { prices: prices.map(withRevision) };
}

/** Of two prices with the same id, the later in the list wins. */
function sorted(prices: Price[]): Price[] {
  const byId = new Map(prices.map((price) => [priceId(price), price]));
  return [...byId.keys()].sort().map((id) => byId.get(id) as Price);
}

import { isDeepStrictEqual } from 'node:util';
import { LatticeError } from '../../../core/errors/index.ts';
import { type Price, priceId } from '../../../core/history/index.ts';
import type { Act } from '../../cluster/audit-log/index.ts';
import { type ChangeOptions, commit, put } from '../../settings/change.ts';
import type { LiveSettings } from '../../settings/live-settings.ts';
import { KEYS } from '../../settings/record.ts';

/** They share one KV value, so that a damaged record cannot put an older price in force. */
const PRICES_MAX = 250;
const READ_TIMEOUT_MS = 1_000;

/** Without a quorum, this gateway's copy. Undefined if the prices are damaged or not loaded yet. */
export async function readPrices(settings: LiveSettings): Promise<Price[] | undefined> {
  const copy = () => (settings.state === 'unloaded' ? undefined : settings.record);
  return (await settings.read({ timeoutMs: READ_TIMEOUT_MS }).catch(copy))?.prices;
}

/** Commits the edited list with its audit entry. Of two prices with the same id, the later in the list wins. */
export async function changePrices(
  options: ChangeOptions,
  act: Act,
  edit: (all: Price[]) => Price[],
): Promise<{ prices: Price[] }> {
  for (;;) {
    const record = await options.settings.read();
    const byId = new Map(edit(record.prices ?? []).map((price) => [priceId(price), price]));
    const prices = [...byId.keys()].sort().map((id) => byId.get(id) as Price);
    if (prices.length > PRICES_MAX) throw new LatticeError('USAGE', `A site can have ${PRICES_MAX} prices.`);
    if (isDeepStrictEqual(prices, record.prices ?? [])) return { prices };
    if (await commit(options, record, act, [put(KEYS.prices, prices)])) return { prices };
  }
}

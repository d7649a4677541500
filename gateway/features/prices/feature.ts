import { LatticeError } from '../../../core/errors/index.ts';
import { type PriceKey, priceId, priceText, UNITS_OF, unitFactor, unitsFor } from '../../../core/history/index.ts';
import { PRICES } from '../../../core/operations/prices.ts';
import { deviceKey, metricOf } from '../../../core/protocol/index.ts';
import { actorOf, adminAccess, type Route, router } from '../../api/index.ts';
import { factsOf, isStoredNumber } from '../../history/index.ts';
import type { Feature, Site } from '../../wiring/index.ts';
import { changePrices, PRICE_LIST, readPrices } from './prices.ts';

/** The prices from which an export computes costs. A removed device keeps them, as it keeps its history. */
export const prices: Feature = {
  name: 'prices',
  start: (site) => ({ routes: (app) => serve(router(app, adminAccess(site.config)), site) }),
};

function serve(route: Route, site: Site): void {
  route(PRICES.list, async ({ sees = () => true }) => {
    const all = await readPrices(site.settings);
    if (all !== undefined) return { prices: all.filter(({ device, metric }) => !device || sees(device, metric)) };
    if (site.settings.state === 'unloaded') throw new LatticeError('UNREACHABLE', 'The prices are not loaded yet.');
    throw new LatticeError('CONFIG_INVALID', 'The saved prices are damaged. Set them again; the audit log lists them.');
  });
  route(PRICES.set, async ({ body }, request) => {
    const units = await unitsOf(site, body);
    const price = { ...body, per: body.per ?? (units[0] as string) };
    if (!units.some((unit) => unitFactor(unit, price.per)))
      throw new LatticeError('USAGE', `This price must be per ${units.join(' or ')}, not per ${price.per}.`);
    const act = {
      act: PRICES.set.audit,
      details: { for: priceId(price), price: priceText(price), ...actorOf(request) },
    };
    return changePrices(site.collections.of(PRICE_LIST), act, (all) => [...all, price]);
  });
  route(PRICES.remove, ({ body }, request) =>
    changePrices(
      site.collections.of(PRICE_LIST),
      { act: PRICES.remove.audit, details: { for: priceId(body), ...actorOf(request) } },
      (all) => {
        const left = all.filter((price) => priceId(price) !== priceId(body));
        if (left.length < all.length) return left;
        throw new LatticeError('USAGE', `There is no price for ${priceId(body)}.`);
      },
    ),
  );
}

/** The units of what a price is for, the default first. Throws USAGE if it does not exist. */
async function unitsOf(
  { config, clock, devices, state }: Site,
  { quantity, device, metric }: PriceKey,
): Promise<string[]> {
  if (quantity && !device && !metric) return UNITS_OF[quantity];
  if (quantity || !device || !metric)
    throw new LatticeError('USAGE', 'Name either a quantity, or a device and its metric.');
  const entry = devices.entry(device);
  if (typeof entry?.metrics[metric] !== 'number' && !(await isStoredNumber({ ...config, clock }, device, metric)))
    throw new LatticeError('USAGE', `${device} has no counter ${metric}. ${devices.warning([device])}`.trim());
  const setting = state.settings.latest(deviceKey(config.site, device))?.settings.get(metric);
  return unitsFor(factsOf(metric, entry, setting).unit ?? metricOf(metric)?.symbol ?? '');
}

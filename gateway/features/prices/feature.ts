import type { Sees } from '../../../core/auth/index.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { namesIn, type Price, priceId, priceText } from '../../../core/history/index.ts';
import { PRICES } from '../../../core/operations/prices.ts';
import { storedName } from '../../../core/protocol/index.ts';
import { revisionQuery } from '../../../core/protocol/records.ts';
import { actorOf, adminAccess, type Route, router, writeBack } from '../../api/index.ts';
import { assertRevision, revisionOf, withRevision } from '../../collections/index.ts';
import { defineFeature, type Needs } from '../../wiring/index.ts';
import { checkedPrice, withKeptTerms } from './check.ts';
import { changePrices, PRICE_LIST, readRecord } from './prices.ts';
import { pricesSection } from './section.ts';

/** Manages the prices from which an export computes costs. A removed device keeps its prices, as it keeps its history. */
export const prices = defineFeature({
  name: 'prices',
  needs: ['collections', 'devices', 'settings', 'state'],
  start: (site) => ({
    routes: (app) => serve(router(app, adminAccess(site.config)), site),
    sections: [pricesSection(site)],
  }),
});

function serve(route: Route, site: Needs<'collections' | 'devices' | 'settings' | 'state'>): void {
  route(PRICES.list, async ({ sees }) => {
    const all = (await readRecord(site.settings))?.prices;
    if (all !== undefined) return { prices: all.flatMap((price) => (sees ? shown(price, sees) : withRevision(price))) };
    if (site.settings.state === 'unloaded') throw new LatticeError('UNREACHABLE', 'The prices are not loaded yet.');
    throw new LatticeError('CONFIG_INVALID', 'The saved prices are damaged. Set them again; the audit log lists them.');
  });
  route(
    PRICES.set,
    async ({ body: { mayWait, ...body }, query }, request) => {
      const record = await readRecord(site.settings);
      const today = Temporal.Instant.fromEpochMilliseconds(Math.floor(site.clock.wallMs())).toZonedDateTimeISO(
        site.settings.current.timeZone,
      );
      const { from = today.toPlainDate().with({ day: 1 }).toString() } = body;
      const price = await checkedPrice(
        site,
        withKeptTerms({ ...body, from }, record?.prices ?? []),
        record?.meters,
        mayWait,
      );
      const act = {
        act: PRICES.set.audit,
        details: { for: priceId(price), price: priceText(price), ...actorOf(request) },
      };
      const edit = (all: Price[]): Price[] => [...without(all, priceId(price), query.revision), price];
      return changePrices(site.collections.of(PRICE_LIST), act, edit);
    },
    writeBack({ view: revisionQuery }),
  );
  route(PRICES.remove, ({ body, query }, request) =>
    changePrices(
      site.collections.of(PRICE_LIST),
      { act: PRICES.remove.audit, details: { for: priceId(body), ...actorOf(request) } },
      (all) => {
        const left = without(all, storedName(priceId(body), all.map(priceId)), query.revision);
        if (left.length < all.length) return left;
        throw new LatticeError('USAGE', `There is no price for ${priceId(body)}.`);
      },
    ),
  );
}

function without(all: Price[], id: string, revision: string | undefined): Price[] {
  const known = all.find((price) => priceId(price) === id);
  assertRevision(revision, revisionOf(known));
  return all.filter((price) => price !== known);
}

/** Omits the price of a hidden counter, and the names of hidden metrics in other prices. */
function shown(price: Price, sees: Sees): Price | [] {
  if (price.device && !sees(price.device, price.metric)) return [];
  const copy = structuredClone(price);
  for (const name of namesIn(copy))
    if (!sees(name.device, name.metric)) Object.assign(name, { device: 'hidden', metric: 'hidden' });
  return copy;
}

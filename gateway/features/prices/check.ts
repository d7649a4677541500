import { invalidField, LatticeError, type Part, phrase } from '../../../core/base/errors/index.ts';
import { keptUnit, NO_UNIT, pricesAround, withDefaults } from '../../../core/history/costs/prices.ts';
import {
  hasRoleIn,
  type MetricName,
  meaningOf,
  meterMeaningOf,
  namesIn,
  type Price,
  targetId,
  UNITS_OF,
  unitFactor,
  unitsFor,
} from '../../../core/history/index.ts';
import type { Meter } from '../../../core/history/meters.ts';
import type { PriceRequest } from '../../../core/operations/prices.ts';
import { metricOf, unitInName } from '../../../core/protocol/index.ts';
import type { Plan } from '../../collections/index.ts';
import { asExported, isSumOfFlows, sumRefusal } from '../../devices/registry/index.ts';
import { factsOf, isStoredNumber, storedMetric } from '../../history/index.ts';
import { type Needs, plannedSetting } from '../../wiring/index.ts';
import { withRoles } from './supply.ts';

type Given = Omit<Price, 'per'> & { per?: string | undefined };

type Site = Needs<'devices' | 'state'> & { plan?: Plan };

const TERMS = ['rates', 'winterTime', 'spot', 'meter', 'standing', 'credit'] as const;

/**
 * Completes a price with the terms of the preceding one that the request omits. Where it replaces a price of the same date, they come
 * from that one, so that repeating a request, or writing a listed price back, changes nothing. Throws USAGE.
 */
export function withKeptTerms(typed: PriceRequest & { from: string }, all: readonly Price[]): Given {
  const { before, current } = pricesAround(all, targetId(typed), typed.from);
  const { currency = (current ?? all[0])?.currency, per = keptUnit({ before, current }) } = typed;
  if (currency === undefined)
    throw invalidField('USAGE', 'currency', 'The first price needs a currency, such as EUR or USD.');
  const has = (price: Price | undefined, term: (typeof TERMS)[number]): boolean =>
    [price?.[term] || []].flat().length > 0;
  const kept = TERMS.filter((term) => typed[term] === undefined && has(before, term) && has(current, term));
  const isOtherUnit = per !== undefined && unitFactor(current?.per ?? '', per) !== 1;
  const amounts = kept.filter(
    (term) => ['rates', 'spot', 'credit'].includes(term) || (term === 'standing' && currency !== current?.currency),
  );
  if (amounts.length > 0 && (isOtherUnit || currency !== current?.currency))
    refuse(
      `The price before is in ${current?.currency} per ${current?.per}, so give these again or end them: ${amounts.join(', ')}.`,
    );
  const terms = Object.fromEntries(
    TERMS.map((term) => [term, (kept.includes(term) ? current : typed)?.[term] ?? undefined]),
  );
  const price = { ...typed, ...terms, currency, per } as Given;
  return { ...price, rates: price.rates ?? [], winterTime: (price.rates?.length && price.winterTime) || undefined };
}

/** Adds the default unit. Throws USAGE if a part of the price could never apply. */
export async function checkedPrice(
  site: Site,
  typed: Given,
  meters: readonly Meter[] = [],
  mayWait = false,
): Promise<Price> {
  const given = await withStoredNames(site, typed);
  const { quantity, device, metric, meter, standing, credit } = withDefaults(
    [{ ...given, per: '' }],
    meters,
  )[0] as Price;
  const own = device && metric ? { device, metric } : undefined;
  if (quantity ? device || metric : !own) refuse('Name either a quantity, or a device and its metric.');
  if (own && meter) refuse("A counter's own price has no other main meter.");
  const [main, exporter] = await Promise.all(
    [own ?? meter, credit?.meter].map((name) => name && find(site, name, 'counter', mayWait, meters)),
  );
  // What a counter counts is not known until it reports, so the user's word is taken for it.
  const isUnknown = own && main?.isWaiting && !main.unit;
  if (isUnknown && !given.per)
    refuse(
      phrase`${main.id} has not reported, so --per must name the unit that the amount buys. ${site.devices.warning([own.device])}`,
    );
  const units = quantity ? UNITS_OF[quantity] : isUnknown ? [given.per as string] : unitsFor(main?.unit ?? '');
  // A counter named like `water_l` has its unit only from that name, so its price is by default for each of its own units.
  const isPerOwnUnit = own && main?.isNamedUnit && (given.per ?? NO_UNIT) === NO_UNIT;
  const per = isPerOwnUnit ? main.unit : (given.per ?? (units[0] as string));
  if (!units.some((unit) => unitFactor(unit, per)))
    refuse(`This price must be per ${units.join(' or ')}, not per ${per}.`);
  for (const one of [meter && main, exporter])
    if (one && !one.isWaiting && (one.kind === 'measurement' || !unitFactor(one.unit, per)))
      refuse(`${one.id} does not count ${per}.`);
  if (standing && !main)
    refuse('Name the main meter, or give it its role, so that the standing charge is counted once.');
  const isPaid = withRoles([{ ...given, per }], meters).some((each) => each.isExport && each.credit);
  if (credit && !exporter && !isPaid && !main?.isWaiting && main?.kind !== 'net')
    refuse('A credit needs an export meter, or a main meter of the kind net, which runs backwards.');
  if (exporter && ((exporter.kind === 'net' && !exporter.kwPerUnit) || exporter.id === main?.id))
    refuse('An export meter must count only export. Make a net meter the main meter, and name no export meter.');
  for (const spot of [given.spot, credit?.spot]) {
    if (spot) await find(site, spot, 'metric', mayWait);
    if (spot?.per && !unitFactor(spot.per, per)) refuse(`A price per ${spot.per} cannot be added to one per ${per}.`);
  }
  return { ...given, per };
}

/** A copy that names its metrics in the Unicode form in which they are stored. */
async function withStoredNames({ config, clock, devices }: Needs<'devices'>, typed: Given): Promise<Given> {
  const copy = structuredClone(typed);
  for (const name of [copy, ...namesIn({ ...copy, per: '' })]) {
    const { device, metric } = name;
    if (device && metric)
      name.metric = await storedMetric({ ...config, clock }, device, metric, devices.entry(device)?.metrics);
  }
  return copy;
}

async function find(
  site: Site,
  { device, metric }: MetricName,
  noun: string,
  mayWait: boolean,
  meters: readonly Meter[] = [],
) {
  const [{ config, clock }, entry] = [site, site.devices.entry(device)];
  const value = entry?.metrics[metric];
  const isWaiting = typeof value !== 'number' && !(await isStoredNumber({ ...config, clock }, device, metric));
  if (isWaiting && !((value ?? undefined) === undefined && (mayWait || site.devices.isAwaited(device))))
    refuse(`${device} has no ${noun} ${metric}. ${site.devices.warning([device])}`.trim());
  const setting = plannedSetting(site, device, metric);
  const facts = factsOf(metric, entry, setting);
  facts.unit ||= setting?.unit ?? facts.unit;
  // A known metric's price is for the unit that it will have once that is confirmed.
  const own = meaningOf(metric, { ...facts, unit: facts.unit || (metricOf(metric)?.symbol ?? facts.unit) });
  if (noun === 'counter' && entry && isSumOfFlows(metric, entry)) refuse(sumRefusal(device, metric));
  const counted = meterMeaningOf(metric, own);
  const stated = factsOf(metric, entry && asExported(entry), setting).unit;
  return {
    ...counted,
    isWaiting,
    kind: counted.kwPerUnit || hasRoleIn(meters, device, metric) ? counted.kind : own.kind,
    id: targetId({ device, metric }),
    isNamedUnit: !stated && !metricOf(metric) && counted.unit === unitInName(metric),
  };
}

function refuse(reason: string | Part[]): never {
  throw new LatticeError('USAGE', reason);
}

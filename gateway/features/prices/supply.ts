/*
 * A supply is the meters that one bill covers: its registers and its export meters. It has one standing charge and one credit, whichever
 * prices name them. This module turns them into prices of single meters, so that the meters' costs add up to the bill wherever they are
 * computed: in a gateway, a store or a hub.
 */

import {
  type MetricName,
  type Price,
  priceId,
  QUANTITIES,
  targetId,
  unitFactor,
  withDefaults,
} from '../../../core/history/costs/prices.ts';
import type { Meter } from '../../../core/history/meters.ts';

type Supply = Record<'registers' | 'exporters' | 'replaced', MetricName[]>;

const isSame = (one: MetricName, other?: Partial<Price>): boolean => targetId(one) === targetId(other ?? {});
const isEqual = (one: unknown, other: unknown): boolean => JSON.stringify(one) === JSON.stringify(other);
const distinct = (names: MetricName[]): MetricName[] => [
  ...new Map(names.map(({ device, metric }) => [targetId({ device, metric }), { device, metric }])).values(),
];

/** The retired grid meters that no export meter covers, because each of those belongs to a later grid meter on another device. */
function replacedOf(grid: Meter[], exporters: MetricName[]): MetricName[] {
  const isLater = (one: Meter, { device, retired }: Meter): boolean =>
    retired !== undefined && one.device !== device && (one.retired === undefined || one.retired > retired);
  return (exporters[0] ? grid : []).filter((old) =>
    exporters.every(({ device }) => grid.some((one) => one.device === device && isLater(one, old))),
  );
}

/** Completes the saved prices from the meters' roles, so that costs can be computed without knowing the roles. */
export function withRoles(saved: Price[], meters: readonly Meter[]): Price[] {
  const named = (role: string): Meter[] => meters.filter((meter) => meter.role === role && !meter.parent);
  const sellers = [...named('export'), ...saved.flatMap(({ credit }) => credit?.meter ?? [])];
  const signed = saved.map((price) => (sellers.some((meter) => isSame(meter, price)) ? asEarning(price) : price));
  const all = new Map(withDefaults(signed, meters).map((price) => [priceId(price), price]));
  for (const quantity of QUANTITIES) {
    const [shared, isElectric] = [saved.filter((price) => price.quantity === quantity), quantity === 'electricity'];
    const registers = distinct([
      ...named(isElectric ? 'grid' : quantity),
      ...shared.flatMap(({ meter }) => meter ?? []),
    ]);
    const exporters = distinct([
      ...(isElectric ? named('export') : []),
      ...shared.flatMap(({ credit }) => credit?.meter ?? []),
    ]);
    const replaced = isElectric ? replacedOf(named('grid'), exporters) : [];
    const own = signed.filter((price) => [...registers, ...exporters].some((one) => isSame(one, price)));
    const mains = shared.map((price) => ({ ...price, meter: all.get(priceId(price))?.meter }));
    for (const price of shared.map((each) => all.get(priceId(each)) as Price))
      if (price.standing && registers[1]) all.set(priceId(price), { ...price, registers: distinct(registers) });
    const [inForce, latest] = [new Map<string, Price>(), new Map<string, Price>()];
    const timeline = [...mains, ...own].sort((a, b) => a.from.localeCompare(b.from));
    for (const [from, starting] of Map.groupBy(timeline, ({ from }) => from)) {
      for (const price of starting) inForce.set(targetId(price), price);
      if (own.every((price) => price.from > from) && !replaced[0]) continue;
      for (const price of divided({ registers, exporters, replaced }, inForce, inForce.get(quantity))) {
        if (isEqual(price, latest.get(targetId(price)))) continue;
        latest.set(targetId(price), price);
        all.set(priceId({ ...price, from }), { ...price, from });
      }
    }
  }
  return [...all.values()];
}

/**
 * Turns an export meter's own price into a credit, unless it names one. A fixed amount is earned whatever its sign; beside a market price,
 * a negative one is a fee.
 */
function asEarning(price: Price): Price {
  const { amount, spot, credit } = price;
  if (credit) return { ...price, isExport: true, amount: -credit.amount, rates: [], spot: undefined };
  const sign = !spot && (amount || Number(price.rates[0]?.amount)) < 0 ? -1 : 1;
  const rates = price.rates.map((rate) => ({ ...rate, amount: -sign * rate.amount }));
  return {
    ...price,
    isExport: true,
    amount: -sign * amount,
    rates,
    spot: undefined,
    credit: { amount: sign * amount, spot },
  };
}

/** The credit of `price`, restated for each `per`. */
function creditOf(price: Price | undefined, per: string): Price['credit'] {
  if (!price?.credit) return undefined;
  const [{ amount, spot }, factor] = [price.credit, unitFactor(per, price.per)];
  return factor ? { amount: amount * factor, spot: spot && { ...spot, per: spot.per ?? price.per } } : undefined;
}

/** Each meter's share of the prices that are in force together. `shared` is the price of the whole quantity. */
function divided({ registers, exporters, replaced }: Supply, inForce: Map<string, Price>, shared?: Price): Price[] {
  const ownOf = (meter: MetricName): Price | undefined => inForce.get(targetId(meter));
  /** A register takes a term from the quantity's price, unless a price on its device names another one. */
  const sourcesOf = (term: 'standing' | 'credit'): (Price | undefined)[] =>
    registers.map((meter) => {
      const { currency, per = '' } = ownOf(meter) ?? shared ?? {};
      const usual = shared?.currency === currency ? shared : undefined;
      const termOf = (price?: Price) => (term === 'credit' ? creditOf(price, per) : price?.standing);
      const near = [
        ...(term === 'credit' ? [meter] : []),
        ...registers.filter(({ device }) => device === meter.device),
      ];
      const differs = (own?: Price) => own?.[term] && own.currency === currency && !isEqual(termOf(own), termOf(usual));
      return near.map(ownOf).find(differs) ?? usual;
    });
  const [standings, credits] = [sourcesOf('standing'), sourcesOf('credit')];
  const payers = exporters.map((meter) => {
    const beside = credits.filter((_, at) => registers[at]?.device === meter.device);
    const nearestFirst = [...beside, ...credits.filter((each) => each === shared), ...credits, shared];
    return nearestFirst.find((each) => each?.credit && isSame(meter, each.credit.meter ?? meter));
  });
  const copyFor = (meter: MetricName, { quantity, meter: _, ...terms }: Price): Price => ({
    ...terms,
    ...meter,
    origin: quantity,
  });
  const bought = registers.flatMap((meter, at): Price | [] => {
    const [price, source, payer] = [ownOf(meter) ?? shared, standings[at], credits[at]];
    if (price === undefined) return [];
    const group = registers.filter((one, index) => standings[index] === source && (ownOf(one) ?? shared));
    const isMain = meter === (group.find((one) => isSame(one, source?.meter ?? source)) ?? group[0]);
    const isPaidElsewhere =
      (payers.includes(payer) && !replaced.some((one) => isSame(one, meter))) || payer?.credit?.meter;
    return {
      ...copyFor(meter, price),
      standing: isMain ? source?.standing : undefined,
      registers: isMain ? distinct(group) : undefined,
      credit: ownOf(meter)?.credit?.meter ? price.credit : isPaidElsewhere ? undefined : creditOf(payer, price.per),
    };
  });
  const sold = exporters.flatMap((meter, at): Price | [] => {
    const [own, price] = [ownOf(meter), payers[at] ?? shared ?? bought[0]];
    if (own)
      return bought.some(({ standing }) => isEqual(standing, own.standing)) ? { ...own, standing: undefined } : own;
    if (price === undefined) return [];
    const [{ from, currency, per, quantity }, credit] = [price, creditOf(payers[at], price.per)];
    return {
      ...meter,
      from,
      currency,
      per,
      origin: quantity,
      isExport: true,
      amount: -(credit?.amount ?? 0),
      rates: [],
      credit,
    };
  });
  return [...bought, ...sold];
}

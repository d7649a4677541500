/* Decides which price applies to a counter. The web console imports this file too, so it must run in a browser. */
import { mediumIn, wordsIn } from '../../protocol/devices/number-kinds.ts';
import { unitInName } from '../../protocol/unit-names.ts';
import type { Meter, Role } from '../meters.ts';
import { type Rate, rateText } from './rates.ts';

export const QUANTITIES = ['electricity', 'water', 'gas'] as const;
type Quantity = (typeof QUANTITIES)[number];
/** The value of a price's `per` field for a counter that has no unit. For one named like `gas_m3`, it means the unit in that name. */
export const NO_UNIT = 'unit';
export const SPOT_MINUTES = [60, 30, 15] as const;
export const STANDING_PERIODS = ['day', 'month', 'year'] as const;

export type MetricName = Record<'device' | 'metric', string>;

/** A market price: a metric with one value for each interval of `minutes`. The value times `factor` is added to the fixed price. */
export interface Spot extends MetricName {
  minutes: (typeof SPOT_MINUTES)[number];
  /** The unit that the market price is quoted per. Default: the `per` of the enclosing price. */
  per?: string | undefined;
  cents?: boolean | undefined;
  factor?: number | undefined;
}

/**
 * The price of a quantity (electricity, water or gas), or of one metric of a device. It applies from the local date `from` until the next
 * price for the same quantity or metric.
 */
export interface Price {
  quantity?: Quantity | undefined;
  device?: string | undefined;
  metric?: string | undefined;
  from: string;
  amount: number;
  currency: string;
  per: string;
  rates: Rate[];
  /** The rates' days and times ignore daylight saving, as the clocks of many meters do. */
  winterTime?: boolean | undefined;
  spot?: Spot | undefined;
  /** For a quantity's price: the main meter, which alone bears the standing charge. A price for one counter does not need this. */
  meter?: MetricName | undefined;
  standing?: { amount: number; per: (typeof STANDING_PERIODS)[number] } | undefined;
  /** The feed-in credit. It is paid for everything that `credit.meter` counts, or without that meter, for the main meter's export. */
  credit?: { amount: number; spot?: Spot | undefined; meter?: MetricName | undefined } | undefined;
  /**
   * Whether this price applies to a meter, by DEVICE:METRIC, overriding the guess from the meter's name. `withRoles` sets it where the role
   * that the owner assigned, such as `solar`, contradicts that guess.
   */
  applies?: Record<string, boolean> | undefined;
  /**
   * Further meters that earn the feed-in credit, set by `withRoles`. They are the export meters other than `credit.meter` or, if the site
   * has no export meter, the grid meters other than the main meter.
   */
  alsoCredited?: MetricName[] | undefined;
  /** Set by `withRoles`: the meters that share the standing charge. It is due from the first reading of any of them. */
  registers?: MetricName[] | undefined;
  /** Set by `withRoles`: the quantity from whose price it derived this price for one meter. */
  origin?: Quantity | undefined;
  /** All that the meter counts earns `credit`. `amount` and `rates` remain costs, so they are negative where the meter earns. */
  isExport?: boolean | undefined;
  /** Limits the price to these periods. A hub sets this when it combines a site's prices from before and after a restore or reinstall. */
  during?: [fromMs: number, toMs: number][];
}

/** A line of a bill: `amount` times `per` at `price`, which is null for a market price. A standing charge's `amount` is in days. */
export interface Charge extends Record<'amount' | 'cost', number>, Record<'per' | 'currency', string> {
  kind: 'use' | 'standing' | 'credit';
  price: number | null;
}
export type PriceKey = Pick<Price, 'quantity' | 'device' | 'metric' | 'from'>;

/** A site's prices, and the zone of their dates and times. */
export interface Tariff {
  timeZone: string;
  prices: Price[];
}

const ENERGY = { kWh: 1, 'kW.h': 1, Wh: 1e-3, 'W.h': 1e-3, MWh: 1e3 };
const VOLUME = { 'm³': 1e3, m3: 1e3, L: 1, l: 1, mL: 1e-3, gal: 3.785411784, 'ft³': 28.316846592, ft3: 28.316846592 };
const SIZES = [ENERGY, VOLUME].map((sizes) => new Map(Object.entries(sizes)));
/** The units in which each quantity can be priced. The first unit is the default. */
export const UNITS_OF = { electricity: ['kWh', 'MWh'], water: ['m³', 'L', 'gal', 'ft³'], gas: ['m³', 'kWh', 'ft³'] };

/** The factor that converts an amount in `unit` to `per`, such as 0.001 from Wh to kWh. NaN if they measure different things. */
export function unitFactor(unit: string, per: string): number {
  if ((unit || NO_UNIT) === per) return 1;
  const symbol = unit.replace(/^lit(?:re|er)s?$/i, 'L');
  const sizes = SIZES.find((each) => each.has(symbol));
  return Number(sizes?.get(symbol)) / Number(sizes?.get(per));
}

/** The target's last price that starts before `from`, and the one in force on that day. `all` is sorted by date. */
export function pricesAround(
  all: readonly Price[],
  id: string,
  from: string,
): Record<'before' | 'current', Price | undefined> {
  const own = all.filter((price) => targetId(price).normalize() === id.normalize());
  return { before: own.findLast((price) => price.from < from), current: own.findLast((price) => price.from <= from) };
}

/** A price that names no unit keeps that of the price which it follows. A first one gets the first of `UNITS_OF` or `unitsFor`. */
export const keptUnit = ({ before, current }: ReturnType<typeof pricesAround>): string | undefined =>
  before && current?.per;

/** The units in which a counter's price can be quoted. */
export const unitsFor = (unit: string): string[] =>
  Object.values(UNITS_OF).find(([per = '']) => unitFactor(unit, per)) ?? [unit || NO_UNIT];

/** An energy counter with one of these words in its name may measure generation, gas or heat, so it is not assumed to use electricity. */
const UNCLEAR_ENERGY =
  /\b(?:gas|heat(?! pump)|thermal|pv|solar|inverter|yield|export(?:ed)?|return(?:ed)?|produc(?:ed|tion)|generat(?:ed|ion|or))\b/i;

/** Guesses electricity, water or gas from a counter's unit and names; undefined if they are ambiguous. */
function quantityOf(device: string, metric: string, unit: string): Quantity | undefined {
  const names = `${device} ${metric}`;
  if (/\bgas\b/i.test(wordsIn(metric))) return 'gas';
  if (unitFactor(unit, 'kWh')) return UNCLEAR_ENERGY.test(wordsIn(names)) ? undefined : 'electricity';
  return unitFactor(unit, 'L') ? mediumIn(names) : undefined;
}

const BOUGHT: Partial<Record<Role, Quantity>> = {
  grid: 'electricity',
  consumer: 'electricity',
  water: 'water',
  gas: 'gas',
};

/** Fills in the main meter and the credited meters from the meters' roles, where a quantity's price does not name them. */
function withMeters(price: Price, all: Price[], meters: readonly Meter[]): Price {
  const { quantity, standing, credit } = price;
  if (!quantity || !(standing || credit)) return price;
  const [mains = [], exporters = []] = (quantity === 'electricity' ? ['grid', 'export'] : [quantity]).map((wanted) =>
    meters.flatMap(({ device, metric, role, parent }) => (role === wanted && !parent ? { device, metric } : [])),
  );
  const meter = price.meter ?? mains.find((one) => !all.some((own) => targetId(own) === targetId(one))) ?? mains[0];
  if (!credit || credit.meter) return { ...price, meter };
  const alsoCredited = exporters.length > 0 ? exporters.slice(1) : mains.filter((one) => one !== meter);
  return { ...price, meter, credit: { ...credit, meter: exporters[0] }, alsoCredited };
}

/** Fills in `meter`, `applies` and the credited meters from the meters' roles. A role overrides the guess from a meter's name. */
export function withDefaults(prices: Price[], meters: readonly Meter[]): Price[] {
  const exceptions = new Map(
    QUANTITIES.map((quantity) => {
      const misnamed = meters.filter(({ device, metric, role }) =>
        UNITS_OF[quantity].some(
          (unit) => (quantityOf(device, metric, unit) === quantity) !== (BOUGHT[role] === quantity),
        ),
      );
      return [quantity, misnamed.map((meter) => [targetId(meter), BOUGHT[meter.role] === quantity] as const)];
    }),
  );
  return prices.map((saved) => {
    const price = withMeters(saved, prices, meters);
    const own = price.quantity && exceptions.get(price.quantity);
    return own?.length ? { ...price, applies: Object.fromEntries(own) } : price;
  });
}

/** A counter's prices in order of precedence: its own before its quantity's, and the newest first. */
export function pricesOf(
  all: readonly Price[],
  { device, metric, unit }: Record<'device' | 'metric' | 'unit', string>,
): Price[] {
  const isThis = (name?: Pick<Price, 'device' | 'metric'>) => name?.device === device && name.metric === metric;
  const isCredited = ({ credit, alsoCredited = [] }: Price) => [credit?.meter, ...alsoCredited].some(isThis);
  // If any price pays a credit for this meter's export, all prices for the same quantity or metric treat it as an export meter.
  const crediting = new Set(all.filter((price) => price.credit?.meter && isCredited(price)).map(targetId));
  const quantity = all.find(({ meter }) => isThis(meter))?.quantity ?? quantityOf(device, metric, unit);
  const derived = all.filter((price) => isThis(price) && price.origin && !price.during);
  return all
    .filter((price) => isThis(price) || !derived.some(({ from }) => from <= price.from))
    .map((price) => (price.per === NO_UNIT && unit === unitInName(metric) ? { ...price, per: unit } : price))
    .flatMap((price): Price | [] => {
      const { credit, standing, ...use } = price;
      if (isThis(price) || isThis(price.meter)) return { ...price, credit: credit?.meter ? undefined : credit };
      if (crediting.has(targetId(price)))
        return { ...use, rates: [], spot: undefined, isExport: true, credit: isCredited(price) ? credit : undefined };
      if (isCredited(price)) return { ...use, credit };
      const applies = price.applies?.[`${device}:${metric}`] ?? (quantity && price.quantity === quantity);
      return applies && crediting.size === 0 ? use : [];
    })
    .sort((a, b) => Number(isThis(b)) - Number(isThis(a)) || b.from.localeCompare(a.from));
}

/** The metrics that a price names, besides the one that it is for. */
export const namesIn = ({ meter, spot, credit, alsoCredited = [], registers = [] }: Price): MetricName[] =>
  [meter, spot, credit?.meter, credit?.spot, ...alsoCredited, ...registers].filter((name) => name !== undefined);

/** Returns a copy of a price with each device name replaced by `nameOf`. */
export function withDevices(price: Price, nameOf: (device: string) => string): Price {
  const copy = structuredClone(price);
  for (const name of [copy, ...namesIn(copy)]) name.device &&= nameOf(name.device);
  for (const [id, applies] of Object.entries(price.applies ?? {}))
    copy.applies![id.replace(/^[^:]+/, (device) => nameOf(device))] = applies;
  return copy;
}

/** Identifies what a price is for: a quantity, or DEVICE:METRIC. */
export const targetId = ({ quantity, device, metric }: Omit<PriceKey, 'from'>): string =>
  quantity ?? `${device}:${metric}`;
export const priceId = (key: PriceKey): string => `${targetId(key)} from ${key.from}`;

export function targetOf(id: string): Omit<PriceKey, 'from'> {
  const [, device, metric] = /^(.+?):(.+)$/.exec(id) ?? [];
  return device ? { device, metric } : { quantity: id as Quantity };
}

export function priceText(price: Price, nameOf: (name: MetricName) => string = targetId): string {
  const { amount, currency, per, rates, meter, standing, credit } = price;
  const plus = (spot?: Spot): string =>
    spot
      ? ` plus ${spot.factor ? `${spot.factor} × ` : ''}${nameOf(spot)} (${spot.cents ? 'cents' : currency} per ${spot.per ?? per}, every ${spot.minutes} minutes)`
      : '';
  const parts = [
    `${amount} ${currency} per ${per}${plus(price.spot)}`,
    ...rates.map(rateText),
    price.winterTime && 'rates stay on winter time',
    meter && `billed at ${nameOf(meter)}`,
    standing && `standing charge ${standing.amount} a ${standing.per}`,
    credit && `export${credit.meter ? ` at ${nameOf(credit.meter)}` : ''} earns ${credit.amount}${plus(credit.spot)}`,
  ];
  return parts.filter(Boolean).join('; ');
}

/**
 * All three elements are null if the cost is unknown. `price` says which prices were used: a quantity such as `electricity`, `own` for a
 * price set for this counter alone, or both.
 */
export type Cost = [cost: number | null, currency: string | null, price: string | null];

/** The sum for each currency, such as €12.30, or undefined if any cost is unknown. */
export function costText(costs: readonly Cost[]): string | undefined {
  if (costs.length === 0 || costs.some(([cost]) => cost === null)) return undefined;
  const sums = [...Map.groupBy(costs, ([, currency]) => String(currency))].map(([currency, all]) =>
    all.reduce((sum, [cost]) => sum + Number(cost), 0).toLocaleString('en', { style: 'currency', currency }),
  );
  return sums.join(' + ');
}

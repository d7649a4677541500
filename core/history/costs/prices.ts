/* Which price applies to a counter. The console's page imports this file too. */

export const QUANTITIES = ['electricity', 'water', 'gas'] as const;
type Quantity = (typeof QUANTITIES)[number];
/** The `per` of a counter that has no unit. */
const NO_UNIT = 'unit';
export const RATES_MAX = 8;

/** Applies from `from` up to `to`, which are HH:MM on the site's clock and may span midnight. */
export interface Rate {
  from: string;
  to: string;
  amount: number;
}

/** For a quantity, or for one metric of a device. It applies from a local date until the next price for the same. */
export interface Price {
  quantity?: Quantity | undefined;
  device?: string | undefined;
  metric?: string | undefined;
  from: string;
  amount: number;
  currency: string;
  per: string;
  rates: Rate[];
  /** At a hub: the only periods in which it applies. */
  during?: [fromMs: number, toMs: number][];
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
/** The first is the default. */
export const UNITS_OF = { electricity: ['kWh', 'MWh'], water: ['m³', 'L', 'gal', 'ft³'], gas: ['m³', 'kWh', 'ft³'] };

/** One `unit`, expressed in `per`. NaN if they measure different things. */
export function unitFactor(unit: string, per: string): number {
  if ((unit || NO_UNIT) === per) return 1;
  const symbol = unit.replace(/^lit(?:re|er)s?$/i, 'L');
  const sizes = SIZES.find((each) => each.has(symbol));
  return Number(sizes?.get(symbol)) / Number(sizes?.get(per));
}

/** The units in which a counter's price can be quoted. */
export const unitsFor = (unit: string): string[] =>
  Object.values(UNITS_OF).find(([per = '']) => unitFactor(unit, per)) ?? [unit || NO_UNIT];

/** Energy under these names may be generated, or not be electricity. */
const UNCLEAR_ENERGY =
  /\b(?:gas|heat(?! pump)|thermal|pv|solar|inverter|yield|export(?:ed)?|return(?:ed)?|produc(?:ed|tion)|generat(?:ed|ion|or))\b/i;

const wordsOf = (name: string): string => name.replace(/(?<=[a-z])(?=[A-Z]|meter)|\P{L}+/gu, ' ');

/** What a counter's unit and names suggest; undefined if that is unclear. */
function quantityOf(device: string, metric: string, unit: string): Quantity | undefined {
  const [names, gas] = [wordsOf(`${device} ${metric}`), /\bgas\b/i];
  if (gas.test(wordsOf(metric))) return 'gas';
  if (unitFactor(unit, 'kWh')) return UNCLEAR_ENERGY.test(names) ? undefined : 'electricity';
  const isWater = /\b(?:water|irrigation)\b/i.test(names);
  if (!unitFactor(unit, 'L') || isWater === gas.test(names)) return undefined;
  return isWater ? 'water' : 'gas';
}

/** A counter's prices in order of precedence: its own before its quantity's, and the newest first. */
export function pricesOf(
  all: readonly Price[],
  { device, metric, unit }: Record<'device' | 'metric' | 'unit', string>,
): Price[] {
  const quantity = quantityOf(device, metric, unit);
  return all
    .filter((price) =>
      price.quantity ? price.quantity === quantity : price.device === device && price.metric === metric,
    )
    .sort((a, b) => Number(!a.device) - Number(!b.device) || b.from.localeCompare(a.from));
}

/** A quantity, or DEVICE:METRIC. */
export const targetId = ({ quantity, device, metric }: Partial<Price>): string => quantity ?? `${device}:${metric}`;
export const priceId = (key: PriceKey): string => `${targetId(key)} from ${key.from}`;

export function targetOf(id: string): Omit<PriceKey, 'from'> {
  const [, device, metric] = /^(.+?):(.+)$/.exec(id) ?? [];
  return device ? { device, metric } : { quantity: id as Quantity };
}

export const isDuring = <Time>(time: Time, { from, to }: { from: Time; to: Time }): boolean =>
  from < to ? from <= time && time < to : from <= time || time < to;

export function priceText({ amount, currency, per, rates }: Price): string {
  const others = rates.map((rate) => `; ${rate.amount} from ${rate.from} to ${rate.to}`);
  return `${amount} ${currency} per ${per}${others.join('')}`;
}

/** All are null if the cost is unknown. `price` names the applied prices: a quantity, `own`, or both. */
export type Cost = [cost: number | null, currency: string | null, price: string | null];

/** The sum for each currency, such as €12.30, or undefined if any cost is unknown. */
export function costText(costs: readonly Cost[]): string | undefined {
  if (costs.length === 0 || costs.some(([cost]) => cost === null)) return undefined;
  const sums = [...Map.groupBy(costs, ([, currency]) => String(currency))].map(([currency, all]) =>
    all.reduce((sum, [cost]) => sum + Number(cost), 0).toLocaleString('en', { style: 'currency', currency }),
  );
  return sums.join(' + ');
}

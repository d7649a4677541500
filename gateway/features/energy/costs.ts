import { localTime, type Meter, type MeterKey, type Price, pricesOf, targetId } from '../../../core/history/index.ts';
import type { Section } from '../../../core/operations/energy.ts';
import { total } from './figures.ts';
import type { Reading } from './read.ts';
import type { Window } from './windows.ts';

type Costs = Pick<Section, 'costs' | 'costNotes' | 'bill'>;

const BILL_ORDER = ['use', 'standing', 'credit'];

const isSame = (one: MeterKey, other?: Partial<Price>): boolean =>
  one.device === other?.device && one.metric === other.metric;

/** The prices that apply at some time in a window. */
export function pricesIn(all: readonly Price[], { fromMs, untilMs }: Window, timeZone: string): Price[] {
  const [first = '', last = ''] = [fromMs, untilMs - 1].map((ms) => localTime(ms, timeZone).slice(0, 10));
  const isReplaced = (price: Price) =>
    all.some((next) => next.from > price.from && next.from <= first && targetId(next) === targetId(price));
  return all.filter((price) => price.from <= last && !isReplaced(price));
}

/** Whether a supplier charges or pays for a meter. If there is no grid meter, the top-level consumers are billed in its place. */
export function isBilled(meter: Meter, all: Meter[], prices: Price[]): boolean {
  if (meter.role === 'charge' || meter.role === 'discharge') return false;
  if (meter.role === 'export' || meter.role === 'solar')
    return pricesOf(prices, { ...meter, unit: 'kWh' }).some((price) =>
      price.isExport ? price.credit : isSame(meter, price) && price.amount < 0,
    );
  return !meter.parent && !(meter.role === 'consumer' && all.some(({ role }) => role === 'grid'));
}

/** Whether a meter's price may change within a day. */
export const isTimed = (meter: MeterKey & { unit: string }, all: readonly Price[]): boolean =>
  pricesOf(all, meter).some(({ rates, spot, credit }) => credit?.spot || spot || rates[0]);

export const isCredited = ({ role, rows }: Reading): boolean =>
  rows.some(({ cost, credit }) => (role === 'export' ? cost !== undefined : credit));

/**
 * Adds up the billed meters' costs for one of electricity, water and gas, whose prices are `prices`. The standing charge counts once, since
 * only one meter's rows include it.
 */
export function costsOf(billed: Reading[], prices: Price[], exporters: Reading[]): Costs {
  const unknown = (note: string): Costs => ({ costs: [], costNotes: [note], bill: [] });
  const rows = billed.flatMap(({ rows }) => rows);
  if (rows.some(({ note, cost }) => cost === undefined || note.includes('no-price'))) return unknown('no-price');
  const named = prices.flatMap(({ meter, standing, credit }) =>
    [(standing && meter) ?? [], credit?.meter ?? []].flat(),
  );
  if (named.some((name) => !billed.some((meter) => isSame(meter, name)))) return unknown('other-meter');
  if (prices.some(({ standing, meter }) => standing && !meter)) return unknown('no-main-meter');
  const notes = billed.flatMap(({ figure }) => figure.notes);
  if (rows.some(({ note }) => note.includes('cost-estimated'))) notes.push('cost-estimated');
  const byCurrency = Map.groupBy(rows.every(({ cost }) => cost !== null) ? rows : [], ({ currency }) => currency);
  const costs = Array.from(byCurrency, ([currency, own]) => {
    const of = (column: 'cost' | 'standing' | 'credit'): number => total(own.map((row) => row[column])) ?? 0;
    return { currency, total: of('cost'), standing: of('standing'), credit: of('credit') };
  });
  if (exporters.some((meter) => (meter.exported ?? meter.figure).amount && !isCredited(meter))) notes.push('no-credit');
  const bill = (costs[0] ? billed : []).flatMap(({ device, metric, charges }) =>
    charges.map((each) => ({
      ...each,
      device,
      metric,
      amount: total([each.amount]) ?? 0,
      cost: total([each.cost]) ?? 0,
    })),
  );
  bill.sort((a, b) => BILL_ORDER.indexOf(a.kind) - BILL_ORDER.indexOf(b.kind));
  return { costs, costNotes: [...new Set(notes)], bill };
}

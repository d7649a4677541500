import { printResult, table } from '../../../core/base/command/output.ts';
import { type Price, priceId, priceText, targetOf } from '../../../core/history/costs/prices.ts';
import { PRICES } from '../../../core/operations/prices.ts';
import { callSite } from '../../clients/gateway-api.ts';

type Options = { data: string; json: boolean } & Pick<Price, 'from' | 'currency'> &
  Partial<{
    per: string;
    rate: Price['rates'] | false;
    spot: Price['spot'] | false;
    meter: Price['meter'] | false;
    standing: Price['standing'] | false;
    winterTime: boolean;
    credit: number | false;
    creditSpot: Price['spot'];
    exportMeter: Price['meter'];
  }>;

export async function listPrices(options: Options): Promise<number> {
  return print(options, await callSite(options, PRICES.list));
}

export async function setPrice(options: Options, target: string, amount: number): Promise<number> {
  const { from, currency, per, rate, winterTime, spot, meter, standing, creditSpot, exportMeter } = options;
  const isCredited = (options.credit ?? creditSpot ?? exportMeter) !== undefined;
  const credit = isCredited ? { amount: options.credit || 0, spot: creditSpot, meter: exportMeter } : undefined;
  // An option such as --no-standing gives false, and the API ends a term with null.
  const term = <T>(value: T | false): T | null => (value === false ? null : value);
  const terms = { rates: term(rate), spot: term(spot), meter: term(meter), standing: term(standing) };
  const body = {
    ...targetOf(target),
    from,
    amount,
    currency,
    per,
    winterTime,
    ...terms,
    credit: options.credit === false ? null : credit,
  };
  return print(options, await callSite(options, PRICES.set, { body }));
}

export async function removePrice(options: Options, target: string): Promise<number> {
  return print(options, await callSite(options, PRICES.remove, { body: { ...targetOf(target), from: options.from } }));
}

function print({ json }: Options, result: { prices: Price[] }): number {
  const rows = result.prices.map((price) => [priceId(price), priceText(price)]);
  return printResult(json, result, rows.length > 0 ? table(['FOR', 'PRICE'], rows) : 'No prices.');
}

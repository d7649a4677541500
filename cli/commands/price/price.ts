import { printResult, table } from '../../../core/command/output.ts';
import { LatticeError } from '../../../core/errors/index.ts';
import { type Price, priceId, priceText, type Rate, targetOf } from '../../../core/history/costs/prices.ts';
import { PRICES } from '../../../core/operations/prices.ts';
import { callSite } from '../../clients/gateway-api.ts';

type Options = { data: string; json: boolean; from: string; currency: string; per?: string; rate?: string[] };

export async function listPrices(options: Options): Promise<number> {
  return print(options, await callSite(options, PRICES.list));
}

export async function setPrice(options: Options, target: string, amount: number): Promise<number> {
  const { from, currency, per, rate = [] } = options;
  const body = { ...targetOf(target), from, amount, currency, per, rates: rate.map(rateOf) };
  return print(options, await callSite(options, PRICES.set, { body }));
}

export async function removePrice(options: Options, target: string): Promise<number> {
  return print(options, await callSite(options, PRICES.remove, { body: { ...targetOf(target), from: options.from } }));
}

function print({ json }: Options, result: { prices: Price[] }): number {
  const rows = result.prices.map((price) => [priceId(price), priceText(price)]);
  return printResult(json, result, rows.length > 0 ? table(['FOR', 'PRICE'], rows) : 'No prices.');
}

function rateOf(text: string): Rate {
  const [, from, to, amount] = /^(\d\d?:\d\d)-(\d\d?:\d\d)=(-?\d*\.?\d+)$/.exec(text.replace('-24:00', '-00:00')) ?? [];
  if (from && to && amount) return { from: from.padStart(5, '0'), to: to.padStart(5, '0'), amount: Number(amount) };
  throw new LatticeError('USAGE', `--rate ${JSON.stringify(text)} must be such as 22:30-06:00=0.18.`);
}

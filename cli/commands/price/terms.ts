/* Parses the options of `price set`. */
import { InvalidArgumentError } from 'commander';
import type { MetricName, Price, Spot } from '../../../core/history/costs/prices.ts';
import type { Rate } from '../../../core/history/costs/rates.ts';
import { daysOf } from '../../arguments/weekdays.ts';

const RATE = /^(?:([a-z,-]+) *)?(?:(\d\d-\d\d)\.\.(\d\d-\d\d) *)?(?:(\d\d?:\d\d)-(\d\d?:\d\d))?=(-?\d*\.?\d+)$/i;

function partsOf(text: string, pattern: RegExp, example: string): (string | undefined)[] {
  const found = pattern.exec(text);
  if (found === null) throw new InvalidArgumentError(`It must be such as ${example}.`);
  return found.slice(1);
}

export function ratesOf(text: string, before: Rate[] | false = []): Rate[] {
  const examples = "22:30-06:00=0.18 or 'mon-fri 11-01..03-31 16:00-19:00=0.45'";
  const [days, first, last, from = '00:00', to = from, amount] = partsOf(
    text.replace('-24:00', '-00:00'),
    RATE,
    examples,
  );
  const when = { ...(days && { days: daysOf(days) }), ...(first && last && { season: { from: first, to: last } }) };
  return [...(before || []), { from: from.padStart(5, '0'), to: to.padStart(5, '0'), amount: Number(amount), ...when }];
}

export function meterOf(text: string): MetricName {
  const [device = '', metric = ''] = partsOf(text, /^(.+?):(.+)$/, 'main-meter:energy');
  return { device, metric };
}

export function spotOf(text: string): Spot {
  const pattern = /^([^,]+),(?:1h|(15|30|60)m)(,cents)?(?:[,/]([^x,][^,]*))?(?:,x(\d*\.?\d+))?$/;
  const [name = '', minutes = 60, cents, per, factor] = partsOf(
    text,
    pattern,
    'market:price,1h or market:price,15m,MWh,x1.19',
  );
  const scale = { ...(cents && { cents: true }), ...(factor && { factor: Number(factor) }) };
  return { ...meterOf(name), minutes: Number(minutes) as Spot['minutes'], per, ...scale };
}

export function standingOf(text: string): Price['standing'] {
  const [amount, per] = partsOf(text, /^(-?\d*\.?\d+)\/(day|month|year)$/, '0.45/day, 12.50/month or 150/year');
  return { amount: Number(amount), per } as Price['standing'];
}

/* A number with an optional unit, as a person types a limit: `41`, `41 °F`, `41F` or `-15,5 °C`. The console's browser code uses this too. */
import { convertBetween } from './payload/units.ts';

export interface Amount {
  value: number;
  symbol?: string | undefined;
}

/** A unit as it may follow a number. It never takes a condition's `and` or `or`. */
export const SYMBOL =
  /(?:[°º] ?|deg(?:rees?)? )[CF]\b|(?!(?:and|or)\b)[°º℃℉%\p{L}][°·³²\p{L}\d]*(?:\/\p{L}[³²\p{L}\d]*)?/iu;
const AMOUNT = new RegExp(`^([+-]?(?:\\d+\\.?\\d*|\\.\\d+)(?:e[+-]?\\d+)?)\\s*(${SYMBOL.source})?$`, 'iu');
// biome-ignore format: a table
const SPELLINGS: [RegExp, string][] = [
  [/^(?:[°º] ?|deg(?:rees?)? ?)?f(?:ahrenheit)?$/i, '°F'], [/^(?:[°º] ?|deg(?:rees?)? ?)?c(?:elsius)?$/i, '°C'],
  [/^in(?:ch(?:es)?)?$/i, 'in'], [/^f(?:ee|oo)?t$/i, 'ft'], [/^inhg$/i, 'inHg'], [/^mph$/i, 'mph'], [/^hpa$/i, 'hPa'],
];

/** Undefined if the text is no amount. A comma before one or two last digits is a decimal one; `1,500` is ambiguous. */
export function amountOf(text: string): Amount | undefined {
  const plain = text
    .trim()
    .replace('−', '-')
    .replace(/(?<=\d),(?=\d\d?(?![\d.,]))/, '.');
  const [, number, symbol] = AMOUNT.exec(plain) ?? [];
  return Number.isFinite(Number(number)) ? { value: Number(number), symbol } : undefined;
}

/** Undefined if the units measure different things. A difference of 9 °F is one of 5 °C. */
export function amountAs({ value, symbol }: Amount, unit: string, isDifference = false): number | undefined {
  const [from = '', to = ''] = [symbol ?? unit, unit].map(
    (text) => SPELLINGS.find(([pattern]) => pattern.test(text))?.[1] ?? text,
  );
  if (from === to) return value;
  const [converted, zero] = [convertBetween(value, from, to), isDifference ? convertBetween(0, from, to) : 0];
  return converted === undefined ? undefined : Number((converted - (zero ?? 0)).toPrecision(zero ? 10 : 12));
}

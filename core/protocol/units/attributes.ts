/* Reads the numbers in a device's attributes, for a condition such as `temperature > @max`. The console's browser code uses this too. */
import { type Amount, amountOf } from '../amounts.ts';
import { type Attributes, factOf } from '../devices/selector.ts';
import { locationKey } from '../locations.ts';

export const NUMBER = /^[+-]?(?:\d+\.?\d*|\.\d+)(?:e[+-]?\d+)?$/i;
/** Captures an attribute's key. It also matches quoted text, to skip it. After a name, `@` introduces a device instead. */
export const ATTRIBUTE = /"[^"]*"|'[^']*'|`[^`]*`|(?<![\p{L}\p{N}_`])@(\p{L}[\p{L}\p{N}_]*)/gu;
/** A whole limit that adds two numbers. */
const SUM = /(?<=[<>=]\s*)(-?[\d.]+)\s*([+-])\s*([\d.]+)(?=\s*(?:$|\)|and\b|or\b))/gi;

/** Converts an attribute's amount to the unit that the condition compares it in. */
export type Convert = (amount: Amount, key: string) => number | undefined;

export const rounded = (value: number): number => Number(value.toPrecision(12));

/** An attribute's number. One with a unit is converted by `convert`. NaN if there is no such number. */
export function numberIn(attributes: Attributes | undefined, key: string, convert?: Convert): number {
  const amount = amountOf(factOf(key, '', { attributes }));
  return (amount?.symbol === undefined ? amount?.value : convert?.(amount, key)) ?? Number.NaN;
}

/** The text of a condition with a device's numbers. Undefined if the device lacks one. */
export function withAttributes(
  when: string,
  attributes: Attributes | undefined,
  convert?: Convert,
): string | undefined {
  const values: number[] = [];
  const filled = when.replace(ATTRIBUTE, (match, key?: string) => {
    if (key) values.push(numberIn(attributes, locationKey(key), convert));
    return key ? String(values.at(-1)) : match;
  });
  if (values.length === 0) return when;
  if (!values.every(Number.isFinite)) return undefined;
  return filled.replace(SUM, (_, first, sign, second) => String(rounded(Number(first) + Number(sign + second))));
}

/* Reads the numbers in a device's attributes, for a condition such as `temperature > @max`. The console's browser code uses this too. */
import { type Attributes, factOf } from '../protocol/devices/selector.ts';
import { locationKey } from '../protocol/locations.ts';

export const NUMBER = /^[+-]?(?:\d+\.?\d*|\.\d+)(?:e[+-]?\d+)?$/i;
/** Captures an attribute's key. It also matches quoted text, to skip it. After a name, `@` introduces a device instead. */
export const ATTRIBUTE = /"[^"]*"|'[^']*'|`[^`]*`|(?<![\p{L}\p{N}_`])@(\p{L}[\p{L}\p{N}_]*)/gu;
/** A whole limit that adds two numbers. */
const SUM = /(?<=[<>=]\s*)(-?[\d.]+)\s*([+-])\s*([\d.]+)(?=\s*(?:$|\)|and\b|or\b))/gi;

export const rounded = (value: number): number => Number(value.toPrecision(12));

/** NaN unless the attribute is a number without a unit. A comma before one or two last digits is a decimal one; `1,500` is ambiguous. */
export function numberIn(attributes: Attributes | undefined, key: string): number {
  const text = factOf(key, '', { attributes })
    .trim()
    .replace('−', '-')
    .replace(/(?<=\d),(?=\d\d?$)/, '.');
  return NUMBER.test(text) ? Number(text) : Number.NaN;
}

/** The text of a condition with a device's numbers. Undefined if the device lacks one. */
export function withAttributes(when: string, attributes: Attributes | undefined): string | undefined {
  const values: number[] = [];
  const filled = when.replace(ATTRIBUTE, (match, key?: string) => {
    if (key) values.push(numberIn(attributes, locationKey(key)));
    return key ? String(values.at(-1)) : match;
  });
  if (values.length === 0) return when;
  if (!values.every(Number.isFinite)) return undefined;
  return filled.replace(SUM, (_, first, sign, second) => String(rounded(Number(first) + Number(sign + second))));
}

import { isObject, parseValue } from '../../../protocol/index.ts';

export type Literal = string | number | boolean | null;
export type Step = readonly [operation: string, ...operands: Literal[]];

/** Applies a parsed template to a payload. Undefined if the payload lacks the value; NaN if a step cannot be applied to it. */
export function extract(steps: readonly Step[], text: string, json: unknown): unknown {
  let value: unknown;
  for (const [operation, operand = null, other] of steps) {
    if (operation === 'value') value = text;
    else if (operation === 'value_json') value = json;
    else if (operation === 'at') value = member(value, operand);
    else if (value === undefined || value === null || Number.isNaN(value)) return value;
    else if (operation === 'choose') value = value ? operand : other;
    else value = apply(value, operation, operand);
  }
  return value;
}

function member(value: unknown, key: Literal): unknown {
  if (Array.isArray(value)) return value.at(Number.isInteger(Number(key)) ? Number(key) : value.length);
  return isObject(value) && Object.hasOwn(value, String(key)) ? value[String(key)] : undefined;
}

function apply(value: unknown, operation: string, operand: Literal): unknown {
  if (typeof value === 'object') return Number.NaN;
  if (operation === 'split') return String(value).split(String(operand));
  if (operation === 'lower') return String(value).toLowerCase();
  if (operation === 'upper') return String(value).toUpperCase();
  if (operation === '==' || operation === '!=') {
    // In Python, True equals 1, and a string equals no number.
    const isEqual =
      [typeof value, typeof operand].includes('string') || operand === null
        ? value === operand
        : Number(value) === Number(operand);
    return isEqual === (operation === '==');
  }
  if (parseValue(value) === null) return null;
  const [x, y] = [Number(value), Number(operand)];
  return Number.isNaN(x + y) || Math.abs(x) > Number.MAX_SAFE_INTEGER ? Number.NaN : NUMERIC[operation]?.(x, y);
}

/** Hides the rounding error of arithmetic, as in 3 * 0.1. */
const tidy = (x: number): number => (Number.isInteger(x) ? x : Number(x.toPrecision(15)));

const NUMERIC: Record<string, (x: number, y: number) => number | boolean> = {
  '+': (x, y) => tidy(x + y),
  '-': (x, y) => tidy(x - y),
  '*': (x, y) => tidy(x * y),
  '/': (x, y) => tidy(x / y),
  '<': (x, y) => x < y,
  '>': (x, y) => x > y,
  '<=': (x, y) => x <= y,
  '>=': (x, y) => x >= y,
  float: (x) => x,
  int: Math.trunc,
  abs: Math.abs,
  // Python rounds an exact tie to the even digit.
  round: (x, digits) =>
    Math.abs(x * 2 ** (digits + 1)) % 2 === 1
      ? (2 * Math.round((x * 10 ** digits) / 2)) / 10 ** digits
      : Number(x.toFixed(digits)),
};

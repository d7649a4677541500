import { isObject, parseValue, spend } from '../../../protocol/index.ts';

export type Literal = string | number | boolean | null;
export type Step = readonly [operation: string, ...operands: Literal[]];

/** Applies a parsed template to a payload. Undefined if the payload lacks the value; NaN if a step cannot be applied to it. */
export function extract(steps: readonly Step[], text: string, json: unknown): unknown {
  let value: unknown;
  for (const step of steps) {
    spend(step.length + (step[0] === 'at' ? 0 : lengthOf(value) / 8), 'templates');
    const [operation, operand = null, other] = step;
    if (operation === 'value') value = text;
    else if (operation === 'value_json') value = json;
    else if (operation === 'at') value = member(value, operand);
    else if (value === undefined || value === null || Number.isNaN(value)) return value;
    else if (operation === 'choose') value = value ? operand : other;
    else if (operation === 'has') value = has(value, operand);
    else if (typeof value === 'object') value = Number.NaN;
    else if (operation === 'in') value = has(step.slice(1), value as Literal);
    else if (operation === 'lookup') value = lookUp(value, step);
    else value = apply(value, operation, operand);
  }
  spend(lengthOf(value) / 8, 'templates');
  return value;
}

const lengthOf = (value: unknown): number => (typeof value === 'string' || Array.isArray(value) ? value.length : 0);

function member(value: unknown, key: Literal): unknown {
  if (Array.isArray(value)) return value.at(Number.isInteger(Number(key)) ? Number(key) : value.length);
  return isObject(value) && Object.hasOwn(value, String(key)) ? value[String(key)] : undefined;
}

/** In Python, True equals 1, and a string equals no number. */
function isEqual(one: unknown, other: unknown): boolean {
  return (typeof one === 'boolean' ? Number(one) : one) === (typeof other === 'boolean' ? Number(other) : other);
}

/** Python's `item in container`: a substring, an element or a key. */
function has(container: unknown, item: Literal): boolean | number {
  if (Array.isArray(container)) return container.some((each) => isEqual(each, item));
  if (isObject(container)) return typeof item === 'string' && Object.hasOwn(container, item);
  return typeof container === 'string' && typeof item === 'string' ? container.includes(item) : Number.NaN;
}

/** `entries` alternate keys and values. `fallback` says what an unlisted key gives: itself, the constant, or none. */
function lookUp(key: unknown, [, fallback, constant, ...entries]: Step): unknown {
  const at = entries.findLastIndex((each, index) => index % 2 === 0 && isEqual(each, key));
  if (at >= 0) return entries[at + 1];
  return fallback === 'key' ? key : fallback === 'constant' ? constant : Number.NaN;
}

function apply(value: unknown, operation: string, operand: Literal): unknown {
  if (operation === 'string') return typeof value === 'boolean' ? (value ? 'True' : 'False') : String(value);
  if (operation === 'trim') return String(value).trim();
  if (operation === 'split') return String(value).split(String(operand));
  if (operation === 'lower') return String(value).toLowerCase();
  if (operation === 'upper') return String(value).toUpperCase();
  if (operation === '==' || operation === '!=') return isEqual(value, operand) === (operation === '==');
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

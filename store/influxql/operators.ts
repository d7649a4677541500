import { RE2JS } from 're2js';
import type { BinaryOp, DataType } from './ast.ts';
import type { ResultValue } from './result.ts';

/** An expression's type; undefined if it is always null. */
export type Kind = Exclude<DataType, 'tag'> | undefined;
export type Value = ResultValue | RE2JS;

export interface Operation {
  kind: Kind;
  apply(left: Value, right: Value): ResultValue;
}

const NOTHING: Operation = { kind: undefined, apply: () => null };
const COMPARISONS: ReadonlySet<string> = new Set(['=', '!=', '<', '<=', '>', '>=', '=~', '!~']);

export function isNumericKind(kind: Kind): boolean {
  return kind === 'float' || kind === 'integer';
}

/**
 * Follows influxd: null propagates, comparisons with null are never true, and x/0 is 0. Integer division gives a float in SELECT
 * and an integer in WHERE.
 */
export function operationFor(op: BinaryOp, left: Kind, right: Kind, dividesToFloat: boolean): Operation {
  if (COMPARISONS.has(op)) return { kind: 'boolean', apply: comparison(op, left, right) };
  if (left === 'boolean' || right === 'boolean') return logic(op, left, right);
  if (!isNumericKind(left) || !isNumericKind(right)) return NOTHING;
  const isWhole = left === 'integer' && right === 'integer';
  const compute = isWhole && !(op === '/' && dividesToFloat) ? WHOLE[op] : FLOAT[op];
  if (compute === undefined) return NOTHING;
  return {
    kind: isWhole && !(op === '/' && dividesToFloat) ? 'integer' : 'float',
    apply: (a, b) => (a === null || b === null ? null : compute(a as number, b as number)),
  };
}

function logic(op: BinaryOp, left: Kind, right: Kind): Operation {
  const isSound = (left === 'boolean' || left === undefined) && (right === 'boolean' || right === undefined);
  if (!isSound) return NOTHING;
  switch (op) {
    case 'AND':
    case '&':
      return { kind: 'boolean', apply: (a, b) => a === true && b === true };
    case 'OR':
    case '|':
      return { kind: 'boolean', apply: (a, b) => a === true || b === true };
    case '^':
      return { kind: 'boolean', apply: (a, b) => (a === true) !== (b === true) };
    default:
      return NOTHING;
  }
}

function comparison(op: BinaryOp, left: Kind, right: Kind): Operation['apply'] {
  if (op === '=~' || op === '!~') {
    return (a, b) => typeof a === 'string' && b instanceof RE2JS && b.test(a) === (op === '=~');
  }
  const isNumeric = isNumericKind(left) && isNumericKind(right);
  const isEquality = op === '=' || op === '!=';
  if (!isNumeric && !(isEquality && left === right && left !== undefined)) return () => false;
  const holds = COMPARE[op] as (a: number, b: number) => boolean;
  return (a, b) => a !== null && b !== null && holds(a as number, b as number);
}

/** Equality uses `<` and `>`, which compare numbers and bigints by value. */
const COMPARE: Partial<Record<BinaryOp, (a: number, b: number) => boolean>> = {
  '=': (a, b) => !(a < b) && !(a > b) && !Number.isNaN(a) && !Number.isNaN(b),
  '!=': (a, b) => a < b || a > b || Number.isNaN(a) || Number.isNaN(b),
  '<': (a, b) => a < b,
  '<=': (a, b) => a <= b,
  '>': (a, b) => a > b,
  '>=': (a, b) => a >= b,
};

type Whole = number | bigint;

const FLOAT: Partial<Record<BinaryOp, (a: Whole, b: Whole) => number>> = {
  '+': (a, b) => Number(a) + Number(b),
  '-': (a, b) => Number(a) - Number(b),
  '*': (a, b) => Number(a) * Number(b),
  '/': (a, b) => (Number(b) === 0 ? 0 : Number(a) / Number(b)),
  '%': (a, b) => Number(a) % Number(b),
};

const WHOLE: Partial<Record<BinaryOp, (a: Whole, b: Whole) => Whole>> = {
  '+': addWhole,
  '-': (a, b) => addWhole(a, -b),
  '*': (a, b) => {
    const product = typeof a === 'number' && typeof b === 'number' ? a * b : Number.NaN;
    return Number.isSafeInteger(product) ? product : narrow(BigInt(a) * BigInt(b));
  },
  '/': (a, b) => (Number(b) === 0 ? 0 : narrow(BigInt(a) / BigInt(b))),
  '%': (a, b) => (Number(b) === 0 ? 0 : narrow(BigInt(a) % BigInt(b))),
  '&': (a, b) => narrow(BigInt(a) & BigInt(b)),
  '|': (a, b) => narrow(BigInt(a) | BigInt(b)),
  '^': (a, b) => narrow(BigInt(a) ^ BigInt(b)),
};

const INT64_BITS = 64;

/** Wraps like Go's int64, and returns a number if that is exact. */
export function narrow(value: bigint): Whole {
  const wrapped = BigInt.asIntN(INT64_BITS, value);
  const number = Number(wrapped);
  return Number.isSafeInteger(number) ? number : wrapped;
}

export function addWhole(a: Whole, b: Whole): Whole {
  return typeof a === 'number' && typeof b === 'number' && Number.isSafeInteger(a + b)
    ? a + b
    : narrow(BigInt(a) + BigInt(b));
}

/** Casts as influxd does; a value that cannot be cast is returned unchanged. */
export function castTo(value: ResultValue, kind: Kind): ResultValue {
  if (typeof value !== 'number' && typeof value !== 'bigint') return value;
  if (kind === 'float') return Number(value);
  return kind === 'integer' && typeof value === 'number' ? toWhole(value) : value;
}

function toWhole(value: number): ResultValue {
  if (Number.isNaN(value)) return null;
  return Number.isSafeInteger(Math.trunc(value)) ? Math.trunc(value) : narrow(BigInt(Math.trunc(value)));
}

import { LatticeError } from '../../../core/base/errors/index.ts';
import type { BinaryExpr, CompareOp, Expr } from '../ast.ts';
import { zoneOffsetNs } from '../time-zone.ts';
import { print } from './print.ts';
import { reduce, reduceBinary } from './reduce.ts';

/** influxd's minimum and maximum timestamps. */
export const TIME_MIN_NS = -(2n ** 63n) + 2n;
export const TIME_MAX_NS = 2n ** 63n - 2n;

export interface TimeSplit {
  /** Inclusive; undefined if unbounded. */
  fromNs: bigint | undefined;
  toNs: bigint | undefined;
  /** The condition without its time comparisons. */
  rest: Expr | undefined;
}

const FLIPPED: Readonly<Record<string, CompareOp>> = { '=': '=', '<': '>', '<=': '>=', '>': '<', '>=': '<=' };

/** Extracts the time range from a WHERE. As in influxd 1.6, a time comparison narrows the range even inside an OR. */
export function splitTime(where: Expr | undefined, nowNs: bigint, timeZone?: string): TimeSplit {
  const split: TimeSplit = { fromNs: undefined, toNs: undefined, rest: undefined };
  const rest = where === undefined ? undefined : strip(where, split, nowNs, timeZone);
  if (rest?.type !== 'boolean' || !rest.value) split.rest = rest;
  return split;
}

function strip(expr: Expr, split: TimeSplit, nowNs: bigint, timeZone: string | undefined): Expr | undefined {
  if (expr.type === 'boolean') return expr;
  if (expr.type !== 'binary') throw new LatticeError('QUERY_SYNTAX', `invalid condition expression: ${print(expr)}`);
  if (expr.op === 'AND' || expr.op === 'OR') {
    const left = strip(expr.left, split, nowNs, timeZone);
    const right = strip(expr.right, split, nowNs, timeZone);
    if (left === undefined) return right;
    return right === undefined ? left : reduceBinary({ ...expr, left, right });
  }
  if (isTime(expr.left)) {
    narrow(split, expr.op as CompareOp, timeValue(expr.right, nowNs, timeZone));
    return undefined;
  }
  if (isTime(expr.right)) {
    narrow(split, FLIPPED[expr.op] ?? (expr.op as CompareOp), timeValue(expr.left, nowNs, timeZone));
    return undefined;
  }
  return reduce(expr);
}

function isTime(expr: Expr): boolean {
  return expr.type === 'ref' && expr.name.toLowerCase() === 'time';
}

function narrow(split: TimeSplit, op: CompareOp, timeNs: bigint): void {
  const from = (at: bigint): void => {
    if (split.fromNs === undefined || at > split.fromNs) split.fromNs = at;
  };
  const to = (at: bigint): void => {
    if (split.toNs === undefined || at < split.toNs) split.toNs = at;
  };
  if (op === '=' || op === '>=') from(timeNs);
  else if (op === '>') from(timeNs + 1n);
  if (op === '=' || op === '<=') to(timeNs);
  else if (op === '<') to(timeNs - 1n);
  if (!Object.hasOwn(FLIPPED, op)) throw new LatticeError('QUERY_SYNTAX', `invalid time comparison operator: ${op}`);
}

function timeValue(expr: Expr, nowNs: bigint, timeZone: string | undefined): bigint {
  const value = evaluate(expr, nowNs, timeZone);
  if (value < TIME_MIN_NS || value > TIME_MAX_NS)
    throw new LatticeError('QUERY_SYNTAX', `time ${value} overflows time literal`);
  return value;
}

function evaluate(expr: Expr, nowNs: bigint, timeZone: string | undefined): bigint {
  switch (expr.type) {
    case 'integer':
      return expr.value;
    case 'number':
      return BigInt(Math.trunc(expr.value));
    case 'duration':
      return expr.ns;
    case 'string':
      return parseTime(expr.value, timeZone);
    case 'call':
      if (expr.name === 'now' && expr.args.length === 0) return nowNs;
      break;
    case 'binary':
      return evaluateBinary(expr, nowNs, timeZone);
    default:
      break;
  }
  throw new LatticeError('QUERY_SYNTAX', 'invalid operation: time and this value are not compatible');
}

function evaluateBinary(expr: BinaryExpr, nowNs: bigint, timeZone: string | undefined): bigint {
  const left = evaluate(expr.left, nowNs, timeZone);
  const right = evaluate(expr.right, nowNs, timeZone);
  switch (expr.op) {
    case '+':
      return left + right;
    case '-':
      return left - right;
    case '*':
      return left * right;
    case '/':
      return right === 0n ? 0n : left / right;
    case '%':
      return right === 0n ? 0n : left % right;
    default:
      throw new LatticeError('QUERY_SYNTAX', `invalid operation with time: ${expr.op}`);
  }
}

const TIME = /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d:\d\d)(?:\.(\d{1,9}))?)?(Z|[+-]\d\d:\d\d)?$/;
const NS_PER_MS = 1_000_000n;

/** Parses RFC 3339, `2026-01-31 12:00:00.5` or a date. The zone defaults to the statement's, then UTC. */
function parseTime(text: string, timeZone: string | undefined): bigint {
  const match = TIME.exec(text);
  if (match === null)
    throw new LatticeError('QUERY_SYNTAX', `invalid operation: time and *influxql.StringLiteral are not compatible`);
  const [, day, time = '00:00:00', fraction = '', zone] = match;
  const local = `${day}T${time}`;
  const ms = Date.parse(`${local}${zone ?? 'Z'}`);
  // Rejects impossible dates, since Date would accept February 30 as March 2.
  if (Number.isNaN(ms) || !new Date(`${local}Z`).toISOString().startsWith(local))
    throw new LatticeError('QUERY_SYNTAX', 'invalid timestamp string');
  const ns = BigInt(ms) * NS_PER_MS + BigInt(fraction.padEnd(9, '0'));
  if (zone !== undefined || timeZone === undefined) return ns;
  // Two offset lookups convert local time to UTC; exact except in the hour of a clock change.
  return ns - zoneOffsetNs(timeZone, ns - zoneOffsetNs(timeZone, ns));
}

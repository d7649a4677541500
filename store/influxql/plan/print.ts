import { quoteIdentifier, quoteLiteral } from '../../../core/clients/store-client/index.ts';
import type { CallExpr, Expr } from '../ast.ts';
import { isReserved } from '../cursor.ts';

/** Prints an expression as influxd's messages do. Equal text implies equal expressions. */
export function print(expr: Expr): string {
  switch (expr.type) {
    case 'ref':
      return `${printName(expr.name)}${expr.cast === undefined ? '' : `::${expr.cast}`}`;
    case 'call':
      return printCall(expr);
    case 'binary': {
      const text = `${print(expr.left)} ${expr.op} ${print(expr.right)}`;
      return expr.isGrouped === true ? `(${text})` : text;
    }
    case 'number':
      return expr.value.toFixed(3);
    case 'integer':
    case 'boolean':
      return String(expr.value);
    case 'string':
      return quoteLiteral(expr.value);
    case 'duration':
      return printDuration(expr.ns);
    case 'regex':
      return `/${expr.regex.pattern().replaceAll('/', '\\/')}/`;
    case 'wildcard':
      return expr.only === undefined ? '*' : `*::${expr.only}`;
  }
}

function printCall(call: CallExpr): string {
  return `${call.name}(${call.args.map(print).join(', ')})`;
}

function printName(name: string): string {
  return /^[A-Za-z_][A-Za-z0-9_]*$/.test(name) && !isReserved(name) ? name : quoteIdentifier(name);
}

const UNITS = [
  ['w', 604_800_000_000_000n],
  ['d', 86_400_000_000_000n],
  ['h', 3_600_000_000_000n],
  ['m', 60_000_000_000n],
  ['s', 1_000_000_000n],
  ['ms', 1_000_000n],
  ['u', 1_000n],
] as const;

/** Uses the largest unit that divides the duration, as in `90m`. */
export function printDuration(ns: bigint): string {
  if (ns === 0n) return '0s';
  for (const [unit, unitNs] of UNITS) if (ns % unitNs === 0n) return `${ns / unitNs}${unit}`;
  return `${ns}ns`;
}

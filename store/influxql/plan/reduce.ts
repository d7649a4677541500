import { RE2JS } from 're2js';
import type { BinaryExpr, Expr } from '../ast.ts';
import { literalOf } from '../expression.ts';
import { computeMath, isMath, mathKind } from '../math.ts';
import { type Kind, operationFor } from '../operators.ts';
import type { ResultValue } from '../result.ts';

/** Simplifies an expression by evaluating its constant parts (constant folding). */
export function reduce(expr: Expr): Expr {
  if (expr.type === 'binary') return reduceBinary({ ...expr, left: reduce(expr.left), right: reduce(expr.right) });
  if (expr.type !== 'call') return expr;
  const args = expr.args.map(reduce);
  const literals = args.map(literalOf);
  if (!isMath(expr.name) || literals.some((literal) => literal === undefined)) return { ...expr, args };
  const kind = mathKind(expr.name, literals[0]?.kind);
  const value = computeMath(
    expr.name,
    kind,
    literals.map((literal) => literal?.value as ResultValue),
  );
  return toLiteral(kind, value) ?? { ...expr, args };
}

export function reduceBinary(expr: BinaryExpr): Expr {
  const { op, left, right } = expr;
  if (op === 'AND' || op === 'OR') {
    const decides = op === 'OR';
    for (const [one, other] of [
      [left, right],
      [right, left],
    ] as const) {
      if (one.type === 'boolean') return one.value === decides ? one : other;
    }
    return expr;
  }
  const a = literalOf(left);
  const b = literalOf(right);
  if (a === undefined || b === undefined || a.value instanceof RE2JS || b.value instanceof RE2JS) return expr;
  if (op === '+' && a.kind === 'string' && b.kind === 'string') {
    return { type: 'string', value: `${a.value}${b.value}` };
  }
  const { kind, apply } = operationFor(op, a.kind, b.kind, true);
  return toLiteral(kind, apply(a.value, b.value)) ?? expr;
}

function toLiteral(kind: Kind, value: ResultValue): Expr | undefined {
  if (value === null || kind === undefined) return undefined;
  if (kind === 'integer') return { type: 'integer', value: BigInt(value) };
  return { type: kind === 'float' ? 'number' : kind, value } as Expr;
}

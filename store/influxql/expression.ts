import type { RE2JS } from 're2js';
import { LatticeError } from '../../core/base/errors/index.ts';
import type { CallExpr, Expr, RefExpr } from './ast.ts';
import { computeMath, isMath, mathKind } from './math.ts';
import { type Kind, operationFor, type Value } from './operators.ts';

export interface Compiled<Row> {
  kind: Kind;
  read(row: Row): Value;
}

export interface CompileOptions<Row> {
  /** Compiles the lookup of a field, tag or aggregate in a row. */
  resolve(expr: RefExpr | CallExpr): Compiled<Row>;
  dividesToFloat: boolean;
}

export function compile<Row>(expr: Expr, options: CompileOptions<Row>): Compiled<Row> {
  switch (expr.type) {
    case 'ref':
      return options.resolve(expr);
    case 'call': {
      if (!isMath(expr.name)) return options.resolve(expr);
      const args = expr.args.map((arg) => compile(arg, options));
      const kind = mathKind(expr.name, args[0]?.kind);
      return {
        kind,
        read: (row) =>
          computeMath(
            expr.name,
            kind,
            args.map((arg) => arg.read(row) as Exclude<Value, RE2JS>),
          ),
      };
    }
    case 'binary': {
      const left = compile(expr.left, options);
      const right = compile(expr.right, options);
      const { kind, apply } = operationFor(expr.op, left.kind, right.kind, options.dividesToFloat);
      return { kind, read: (row) => apply(left.read(row), right.read(row)) };
    }
    default: {
      const literal = literalOf(expr);
      if (literal === undefined) throw new LatticeError('QUERY_SYNTAX', `invalid expression: ${expr.type}`);
      return { kind: literal.kind, read: () => literal.value };
    }
  }
}

/** Undefined if the expression is not a literal. */
export function literalOf(expr: Expr): { kind: Kind; value: Value } | undefined {
  switch (expr.type) {
    case 'integer':
      return {
        kind: 'integer',
        value: Number.isSafeInteger(Number(expr.value)) ? Number(expr.value) : BigInt.asIntN(64, expr.value),
      };
    case 'number':
      return { kind: 'float', value: expr.value };
    case 'string':
    case 'boolean':
      return { kind: expr.type, value: expr.value };
    case 'regex':
      return { kind: undefined, value: expr.regex };
    default:
      return undefined;
  }
}

export function refsOf(expr: Expr | undefined): RefExpr[] {
  if (expr === undefined) return [];
  if (expr.type === 'ref') return [expr];
  if (expr.type === 'binary') return [...refsOf(expr.left), ...refsOf(expr.right)];
  return expr.type === 'call' ? expr.args.flatMap(refsOf) : [];
}

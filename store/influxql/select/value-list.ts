import type { BinaryExpr, Expr, RefExpr } from '../ast.ts';

/** `a = 'x' OR a = 'y' …`, as Grafana writes a multi-value variable, or its negation `a != 'x' AND a != 'y' …`. */
export interface ValueList {
  ref: RefExpr;
  values: Set<string>;
}

const lists = new WeakMap<Expr, ValueList | undefined>();

/** Converts an AND or OR chain to a value list if possible, so that each series costs one lookup. */
export function valueListOf(chain: BinaryExpr): ValueList | undefined {
  if (lists.has(chain)) return lists.get(chain);
  const comparison = chain.op === 'OR' ? '=' : '!=';
  let list: ValueList | undefined;
  const add = (expr: Expr): boolean => {
    if (expr.type !== 'binary') return false;
    const { op, left, right } = expr;
    if (op === chain.op) return add(left) && add(right);
    if (op !== comparison || left.type !== 'ref' || right.type !== 'string') return false;
    list ??= { ref: left, values: new Set() };
    list.values.add(right.value);
    return left.name === list.ref.name && left.cast === list.ref.cast;
  };
  lists.set(chain, add(chain) ? list : undefined);
  return lists.get(chain);
}

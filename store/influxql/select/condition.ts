import type { ScanRow, Series } from '../../engine/index.ts';
import type { BinaryExpr, Expr, RefExpr } from '../ast.ts';
import { compile } from '../expression.ts';
import type { Kind } from '../operators.ts';
import type { FieldReader } from './field-reader.ts';
import { valueListOf } from './value-list.ts';

/** A condition for one series: a constant if its tags decide it, otherwise a row predicate. */
export type BoundCondition = boolean | ((row: ScanRow) => boolean);

/** Evaluates the tag comparisons once per series. */
export function bindCondition(expr: Expr | undefined, series: Series, fields: FieldReader): BoundCondition {
  if (expr === undefined) return true;
  if (expr.type === 'boolean') return expr.value;
  if (expr.type !== 'binary') return bindRows(expr, series, fields);
  if (expr.op !== 'AND' && expr.op !== 'OR') {
    return bindTags(expr, series, fields) ?? bindRows(expr, series, fields);
  }
  const decides = expr.op === 'OR';
  const list = valueListOf(expr);
  if (list !== undefined && isTag(list.ref, fields))
    return list.values.has(series.tags.get(list.ref.name) ?? '') === decides;
  const left = bindCondition(expr.left, series, fields);
  if (left === decides) return decides;
  const right = bindCondition(expr.right, series, fields);
  if (typeof left === 'boolean') return right;
  if (right === decides) return decides;
  if (typeof right === 'boolean') return left;
  return decides ? (row) => left(row) || right(row) : (row) => left(row) && right(row);
}

/** Evaluates a comparison of a tag with a string or another tag; undefined for other comparisons. A missing tag is an empty string. */
function bindTags({ op, left, right }: BinaryExpr, series: Series, fields: FieldReader): boolean | undefined {
  const [tag, other] = isTag(left, fields) ? [left, right] : isTag(right, fields) ? [right, left] : [];
  if (tag === undefined || other === undefined) return undefined;
  if (isTag(other, fields)) {
    const isEqual = series.tags.has(tag.name) && series.tags.get(tag.name) === series.tags.get(other.name);
    return op === '=' ? isEqual : op === '!=' && !isEqual;
  }
  const value = series.tags.get(tag.name) ?? '';
  if (other.type === 'string') {
    if (op === '=') return value === other.value;
    return op === '!=' && value !== other.value;
  }
  return other.type === 'regex' ? other.regex.test(value) === (op === '=~') : undefined;
}

/** An unknown name is treated as a tag. */
export function isTag(expr: Expr, fields: FieldReader): expr is RefExpr {
  return expr.type === 'ref' && (expr.cast === 'tag' || (expr.cast === undefined && !fields.has(expr)));
}

function bindRows(expr: Expr, series: Series, fields: FieldReader): BoundCondition {
  let readsFields = false;
  const compiled = compile<ScanRow>(expr, {
    dividesToFloat: false,
    resolve(ref) {
      if (ref.type !== 'ref') return { kind: undefined, read: () => null };
      const read = fields.reader(ref);
      if (read !== undefined) {
        readsFields = true;
        return { kind: fields.kindOf(ref), read };
      }
      const tag = ref.cast === undefined || ref.cast === 'tag' ? series.tags.get(ref.name) : undefined;
      return { kind: tag === undefined ? nullKind(ref) : 'string', read: () => tag ?? null };
    },
  });
  if (readsFields) return (row) => compiled.read(row) === true;
  return compiled.read([0n]) === true;
}

function nullKind({ cast }: RefExpr): Kind {
  return cast === 'tag' || cast === 'field' ? undefined : cast;
}

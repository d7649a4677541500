import type { Expr, RefExpr, SelectField, SelectStatement } from '../ast.ts';

/** A column's name before duplicates are numbered. */
export function fieldName(field: SelectField): string {
  return field.alias ?? nameOf(field.expr);
}

function nameOf(expr: Expr): string {
  switch (expr.type) {
    case 'ref':
    case 'call':
      return expr.name;
    case 'binary':
      return [nameOf(expr.left), nameOf(expr.right)].filter((name) => name !== '').join('_');
    default:
      return '';
  }
}

/** Column names without time. Duplicates are numbered: mean, mean_1, mean_2. */
export function columnNames(statement: SelectStatement): string[] {
  const fields = statement.fields.flatMap((field) => [
    field,
    ...(statement.target === undefined ? extraColumns(field.expr).map((expr) => ({ expr })) : []),
  ]);
  const counts = new Map<string, number>();
  for (const { alias } of fields as SelectField[]) if (alias !== undefined) counts.set(alias, 1);
  return (fields as SelectField[]).map((field) => {
    if (field.alias !== undefined) return field.alias;
    let name = nameOf(field.expr);
    let count = counts.get(name);
    if (count !== undefined) {
      while (counts.has(`${name}_${count}`)) count++;
      counts.set(name, count + 1);
      name = `${name}_${count}`;
    }
    counts.set(name, (counts.get(name) ?? 0) + 1);
    return name;
  });
}

/** The expression of a subquery's column, including the tag arguments of top() and bottom(). */
export function columnNamed(fields: readonly { expr: Expr; alias?: string }[], name: string): Expr | undefined {
  for (const field of fields) {
    if (fieldName(field) === name) return field.expr;
    for (const arg of extraColumns(field.expr)) if (arg.name === name) return arg;
  }
  return undefined;
}

/** The arguments of top(field, tag, …, n) that get columns of their own. */
export function extraColumns(expr: Expr): RefExpr[] {
  if (expr.type !== 'call' || (expr.name !== 'top' && expr.name !== 'bottom')) return [];
  return expr.args.slice(1, -1).filter((arg) => arg.type === 'ref');
}

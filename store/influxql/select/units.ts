import type { Series } from '../../engine/index.ts';
import type { Expr, SelectStatement, Source } from '../ast.ts';
import type { View } from '../computed.ts';
import { refsOf } from '../expression.ts';
import { fieldName } from '../plan/index.ts';
import { BYTES } from '../sizes.ts';
import type { FoldRange } from '../vector/index.ts';
import { bindCondition } from './condition.ts';
import { FieldReader } from './field-reader.ts';
import { type Options, optionsWithin, type Run, readingRange } from './options.ts';
import { viewsAt } from './warnings.ts';

/** The tag that gives a field's unit. */
const UNIT_TAGS = new Map(Object.entries({ value: 'unit', amount: 'unit', exported: 'unit', cost: 'currency' }));

/** A view's series whose values reach a column. The operands of `volts * amperes` may differ in unit, so each has its own `operand`. */
type Origin = { view: View; series: Series; field: string; range: FoldRange; operand: string };
type Column = { name: string; origins: Origin[] };

/** Adds `unit`, `currency` or `quantity` to the GROUP BY of a statement, and of each subquery, in which a series would mix them. */
export async function splitUnits(
  statement: SelectStatement,
  options: Options,
  run: Run,
): Promise<{ statement: SelectStatement; columns: Column[] }> {
  const [sources, inputs, range] = [[] as Source[], [] as Column[], readingRange(statement, options)];
  for (const source of statement.sources) {
    if (source.type === 'subquery') {
      const within = optionsWithin(source.statement, { ...options, ...range }, run.context);
      const inner = await splitUnits(source.statement, within, run);
      sources.push({ ...source, statement: inner.statement });
      for (const { name, origins } of inner.columns)
        inputs.push({ name, origins: origins.filter((one) => mayPass(options.condition, one, within.groupBy)) });
      continue;
    }
    sources.push(source);
    for (const { view, series: all } of viewsAt(source, options, run))
      for (const field of [...view.fields.keys()].filter((name) => UNIT_TAGS.has(name))) {
        run.reader.hold(all.length * BYTES.point);
        inputs.push({ name: field, origins: all.map((series) => ({ view, series, field, range, operand: '' })) });
      }
  }
  const [keys, columns] = [[...options.groupBy], [] as Column[]];
  for (const field of statement.fields) {
    const names = new Set(operandsOf(field.expr));
    const origins = inputs
      .filter(({ name }) => names.has(name))
      .flatMap(({ name, origins }) =>
        names.size === 1 ? origins : origins.map((one) => ({ ...one, operand: `${one.operand}\n${name}` })),
      );
    run.reader.hold(origins.length * (names.size === 1 ? BYTES.value : BYTES.point));
    columns.push({ name: fieldName(field), origins });
    for (const [tag = '', some] of Map.groupBy(origins, ({ field }) => UNIT_TAGS.get(field))) {
      if (await mixes(some, tag, keys, run)) keys.push(tag);
      // A device's humidity and battery level have the same `sensor` and `unit`.
      const percentages = some.filter(({ series }) => series.tags.get('unit') === '%');
      if (await mixes(percentages, 'quantity', keys, run)) keys.push('quantity');
    }
  }
  const added = keys.slice(options.groupBy.length).map((name) => ({ type: 'tag' as const, name }));
  return { statement: { ...statement, sources, groupBy: [...statement.groupBy, ...added] }, columns };
}

/** The names on whose units an expression's unit depends. */
function operandsOf(expr: Expr): string[] {
  if (expr.type === 'binary') return [expr.left, expr.right].flatMap(operandsOf);
  if (expr.type === 'ref') return [expr.name];
  const keepsUnit = expr.type === 'call' && expr.name !== 'count' && expr.name !== 'elapsed';
  return keepsUnit ? expr.args.flatMap(operandsOf) : [];
}

/** False if the tags in an outer query's condition exclude the series. The subquery is grouped by `keys`. */
function mayPass(expr: Expr | undefined, origin: Origin, keys: readonly string[]): boolean {
  if (expr?.type !== 'binary') return true;
  if (expr.op === 'AND') return mayPass(expr.left, origin, keys) && mayPass(expr.right, origin, keys);
  if (expr.op === 'OR') return mayPass(expr.left, origin, keys) || mayPass(expr.right, origin, keys);
  const { series, view } = origin;
  const isOnTags = refsOf(expr).every(({ name, cast }) =>
    cast === 'tag' ? series.tags.has(name) : !cast && keys.includes(name),
  );
  return !isOnTags || bindCondition(expr, series, new FieldReader(view)) !== false;
}

/** Whether a group has data under several values of `tag`. */
async function mixes(origins: Origin[], tag: string, keys: string[], { reader }: Run): Promise<boolean> {
  const tagOf = ({ series }: Origin, key = tag) => series.tags.get(key);
  const differ = (some: Origin[]): boolean => some.some((one) => tagOf(one) !== tagOf(some[0] as Origin));
  await reader.passed(0);
  if (keys.includes(tag) || !differ(origins)) return false;
  const groups = Map.groupBy(origins, (one) => [one.operand, ...keys.map((key) => tagOf(one, key))].join('\n'));
  for (const group of [...groups.values()].filter(differ)) {
    const found = new Set<string | undefined>();
    for (const one of group) {
      await reader.passed(0);
      if (found.has(tagOf(one)) || !(await one.view.hasData(one.series, one.field, one.range))) continue;
      if (found.add(tagOf(one)).size > 1) return true;
    }
  }
  return false;
}

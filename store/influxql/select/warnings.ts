import type { Series } from '../../engine/index.ts';
import type { Expr, MeasurementSource, SelectStatement } from '../ast.ts';
import { computedOf, type Selected, type View } from '../computed.ts';
import { measurementsOf } from '../sources.ts';
import { bindCondition } from './condition.ts';
import { FieldReader } from './field-reader.ts';
import { type Options, optionsWithin, type Run } from './options.ts';
import { candidatesOf } from './tag-index.ts';

/** Warnings about known damage, and a view's caveats, for the series and time range that a statement reads. */
export function warningsOf(statement: SelectStatement, options: Options, run: Run): string[] {
  return statement.sources.flatMap((source) => {
    if (source.type === 'subquery') {
      return warningsOf(source.statement, optionsWithin(source.statement, options, run.context), run);
    }
    const range = { fromNs: options.fromNs, toNs: options.toNs };
    const measurements = measurementsOf(run.context, source);
    // If no measurement matches, reports losses of unknown extent, since a lost write may have held the whole measurement.
    if (measurements.length === 0)
      return run.context.engine.damage.losses().flatMap(({ text, extents }) => (extents === undefined ? [text] : []));
    return measurements.flatMap((measurement) => {
      if (computedOf(measurement)) return viewWarnings(measurement as View, statement, options);
      if (measurement.warnings === undefined || measurement.warnings(range).length === 0) return [];
      const fields = new FieldReader(measurement);
      const series = measurement.series().filter((one) => bindCondition(options.condition, one, fields) !== false);
      return measurement.warnings(range, series);
    });
  });
}

/** The view that a source names, if any, with the series that the condition selects. */
export function viewsAt(source: MeasurementSource, options: Options, run: Run): { view: View; series: Series[] }[] {
  const views = measurementsOf(run.context, source).filter(computedOf) as View[];
  return views.map((view) => ({ view, series: selected(view, options.condition) }));
}

function selected(view: View, condition: Expr | undefined): Series[] {
  const fields = new FieldReader(view);
  return candidatesOf(view, condition, fields).filter((one) => bindCondition(condition, one, fields) !== false);
}

function viewWarnings(view: View, statement: SelectStatement, { condition, groupBy, fromNs, toNs }: Options): string[] {
  const series = selected(view, condition);
  const groups = [...Map.groupBy(series, ({ tags }) => groupBy.map((key) => tags.get(key)).join('\n')).values()];
  const calls = statement.fields.flatMap(({ expr }) => callsIn(expr));
  return [...(view.warnings?.({ fromNs, toNs }) ?? []), ...view.caveats({ groups, calls, fromNs })];
}

function callsIn(expr: Expr): Selected['calls'] {
  if (expr.type === 'binary') return [expr.left, expr.right].flatMap(callsIn);
  if (expr.type !== 'call') return [];
  return expr.args.flatMap((arg) => (arg.type === 'ref' ? expr.name : callsIn(arg)));
}

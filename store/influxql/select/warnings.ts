import type { SelectStatement } from '../ast.ts';
import { measurementsOf } from '../sources.ts';
import { bindCondition } from './condition.ts';
import { FieldReader } from './field-reader.ts';
import { type Options, optionsWithin, type Run } from './options.ts';

/** Warnings about known damage in the series and time range that a statement reads. */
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
      if (measurement.warnings === undefined || measurement.warnings(range).length === 0) return [];
      const fields = new FieldReader(measurement);
      const series = measurement.series().filter((one) => bindCondition(options.condition, one, fields) !== false);
      return measurement.warnings(range, series);
    });
  });
}

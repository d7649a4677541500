import { LatticeError } from '../../core/base/errors/index.ts';
import { isView, MEASUREMENTS } from '../../core/protocol/index.ts';
import type { Expr, MeasurementSource } from './ast.ts';
import { databaseOf, type QueryContext } from './context.ts';
import { countDeleted } from './count-deleted.ts';
import { refsOf } from './expression.ts';
import { splitTime, TIME_MAX_NS, TIME_MIN_NS } from './plan/index.ts';
import { seriesByMeasurement } from './show.ts';

interface Removal {
  type: 'delete' | 'dropSeries';
  sources: MeasurementSource[];
  where?: Expr;
}

/** DELETE, with an optional time range, and DROP SERIES. Both cover every policy of the request's database. */
export async function removePoints(statement: Removal, context: QueryContext): Promise<void> {
  for (const { match } of statement.sources)
    if (isView(match) && !databaseOf(context, undefined).policies.some((policy) => policy.measurement(match)))
      throw new LatticeError('QUERY_UNSUPPORTED', `"${match}" is a view; delete from "${MEASUREMENTS.reading}"`);
  const hasReadings = seriesByMeasurement(statement, context, databaseOf(context, undefined).defaultPolicy).some(
    ({ measurement }) => measurement.name === MEASUREMENTS.reading,
  );
  const run = (): Promise<void> => remove(statement, context);
  await (hasReadings ? countDeleted(statement.where, context, run) : run());
}

async function remove(statement: Removal, context: QueryContext): Promise<void> {
  const { engine, nowNs } = context;
  const database = databaseOf(context, undefined);
  const { fromNs, toNs, rest } = splitTime(statement.where, nowNs);
  const hasTime = fromNs !== undefined || toNs !== undefined;
  if (hasTime && statement.type === 'dropSeries') {
    throw new LatticeError('QUERY_SYNTAX', "DROP SERIES doesn't support time in WHERE clause");
  }
  const names = new Set(refsOf(rest).map(({ name }) => name));
  for (const policy of database.policies) {
    for (const { measurement, series } of seriesByMeasurement(statement, context, policy)) {
      // Deletes the counts of earlier deletions only if the statement names them; otherwise those deletions would show as losses.
      if (
        measurement.name === MEASUREMENTS.deletion &&
        !statement.sources.some(({ match }) => match === measurement.name)
      )
        continue;
      if ([...names].some((name) => measurement.fields.has(name))) {
        throw new LatticeError('QUERY_SYNTAX', 'fields not supported in WHERE clause during deletion');
      }
      if (hasTime) {
        await engine.deleteRange(database.name, measurement.name, series, fromNs ?? TIME_MIN_NS, toNs ?? TIME_MAX_NS);
      } else await engine.dropSeries(database.name, measurement.name, series);
    }
  }
}

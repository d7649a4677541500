import { MEASUREMENTS } from '../../core/protocol/index.ts';
import { type Statement, viewsIn } from '../influxql/index.ts';

type Select = Extract<Statement, { type: 'select' }>;
type Source = Select['sources'][number];

const BEHIND_VIEWS: string[] = [MEASUREMENTS.reading, MEASUREMENTS.consumption, MEASUREMENTS.sensors];

/** Whether a statement may need a measurement's series. Matches by name only, ignoring database and policy. */
export function isWanted(statement: Statement, measurement: string): boolean {
  if (statement.type === 'dropMeasurement') return statement.name === measurement;
  if (!('sources' in statement)) return false;
  if (BEHIND_VIEWS.includes(measurement) && viewsIn(statement).length > 0) return true;
  // SHOW and DELETE without FROM cover every measurement.
  return statement.sources.length === 0 || statement.sources.some((source) => names(source, measurement));
}

function names(source: Source, measurement: string): boolean {
  if (source.type === 'subquery') return source.statement.sources.some((inner) => names(inner, measurement));
  return typeof source.match === 'string' ? source.match === measurement : source.match.test(measurement);
}

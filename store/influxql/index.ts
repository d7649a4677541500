export type { Statement } from './ast.ts';
export { type QueryContext, timedOut, yieldTurn } from './context.ts';
export { executeStatement, isReadOnly } from './execute.ts';
export { accumulatorsFor } from './functions/index.ts';
export { parseQuery } from './parser.ts';
export type { EndPoint, RemoteMeasurement } from './remote.ts';
export type { ResultSeries, ResultValue, StatementResult } from './result.ts';
export { INTERRUPTED, type QueryStats, RunningQueries, type RunningQuery } from './running-queries.ts';
export { scopeFilter } from './scope.ts';
export { endOf, seriesWithTag } from './select/index.ts';
export { BYTES, rowBytes } from './sizes.ts';
export { viewsIn } from './sources.ts';
export { zoneOffsetNs } from './time-zone.ts';
export {
  type FoldRange,
  foldSeries,
  type Grid,
  matchedHours,
  partsOf,
  type VectorCall,
  type VectorResult,
  type VectorWindow,
} from './vector/index.ts';

export type { BodyRows, RowLayout, RowShape } from './body-rows.ts';
export { byKey, cachedFold } from './catalogue/index.ts';
export { type Column, ColumnBuilder, type Run, valueAt } from './columns.ts';
export { describeFrame } from './damage/index.ts';
export { eraStartNs, offsetIn, toEraTime, toTimeNs } from './era.ts';
export { exportDatabase, exportedLines, linesOf } from './export.ts';
export { displacedName } from './ingest/index.ts';
export { type EngineLimits, type EngineOptions, openEngine } from './open.ts';
export { between, mergeRuns } from './read/index.ts';
export { addRun, type Buckets, inStoredOrder, isSameSummary, rolledUpMetrics, runsIn } from './rollups/index.ts';
export { encodeFrame, framesIn } from './snapshot/format.ts';
export { mergeStore } from './snapshot/merge.ts';
export { restoreFiles } from './snapshot/restore.ts';
export type { Hole, Listing, SnapshotSource } from './snapshot-types.ts';
export { DEFAULT_POLICY } from './state.ts';
export type {
  Database,
  DaysRequest,
  Engine,
  EngineStats,
  Field,
  FieldType,
  FieldValue,
  Loss,
  LostExtent,
  Maintenance,
  Measurement,
  PolicyChange,
  RetentionPolicy,
  Rollup,
  ScanRange,
  ScanRow,
  Series,
  StoreDamage,
  WriteOutcome,
  WriteRequest,
} from './types.ts';
export { pageOf } from './views.ts';

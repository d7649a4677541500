export type { StoreCount } from './answers.ts';
export {
  CHANGES_PATH,
  type ChangedRow,
  type ChangeList,
  type ChangePage,
  type ChangesRequest,
  type Cursors,
  changesRequestSchema,
  cursorsSchema,
} from './changes.ts';
export { LOST_HOURS_PATH, lostHoursSchema, readStoreDamage, type SettledLosses, storeDamageSchema } from './damage.ts';
export { agreedDays, DAYS_PATH, type DaySummary, type Days, equalSpans, readDays, type StoreDays } from './days.ts';
export { withDeadline } from './deadline.ts';
export { DRIVERS, type Driver, driverAt, type OutputDescriptor, outputOf, type StoreTask } from './descriptors.ts';
export {
  escapeMeasurement,
  escapeName,
  quoteString,
  unescapeFieldName,
  unescapeMeasurement,
  unescapeName,
  unquoteString,
} from './escape.ts';
export { decodeFrame, encodeFrame } from './frame.ts';
export { createReader, readBuckets } from './history.ts';
export {
  type Answer,
  DAMAGE_HEADER,
  HttpClient,
  type HttpRequest,
  type RawAnswer,
  unreachableAt,
} from './http-client.ts';
export { quoteIdentifier, quoteLiteral, regexOfAny } from './influxql-quoting.ts';
export { COUNT_DELETED, countReadings, policyDurationMs } from './influxql-reader.ts';
export { type LocalRequest, type LocalResponse, LocalStore, localStoreAt } from './local-store.ts';
export { MetricsQlReader } from './metricsql-reader.ts';
export { PLACED_BY, Placement, partOf, type StoreGroupConfig, storeGroupSchema } from './placement.ts';
export { PortSocket } from './port-socket.ts';
export { type PostgresUrl, parsePostgresUrl } from './postgres-url.ts';
export { queryOnce, resultSchema, type Series } from './query.ts';
export {
  type Bucket,
  type EngineReader,
  hasPolicies,
  type MetricRange,
  type ReadTarget,
  rollupMeasurement,
} from './reader.ts';
export { RetryLaterError, retryAfterMsOf } from './retry-after.ts';
export {
  ROLLUPS_PATH,
  type RollupOutcome,
  type RollupRequest,
  rollupRequestSchema,
  rollupResponseSchema,
} from './rollups.ts';
export { ROW_HEAD, type RowDeclaration, type RowField, type RowWrite } from './rows.ts';
export {
  type ReadScan,
  requestScan,
  SCAN_PATH,
  SCAN_VALUES_MAX,
  type ScanPage,
  type ScanRequest,
  STEP_PARTS,
  scanRequestSchema,
} from './scan.ts';
export {
  authorizationOf,
  mainStoreSchema,
  type StoreConfig,
  type StoreDeps,
  storeTargetSchema,
  withoutLogin,
} from './target.ts';
export { flagDurationMs } from './victoria-duration.ts';
export {
  PEEKS_MAX,
  WATCH_PATH,
  type WatchRequest,
  type WatchResponse,
  watchRequestSchema,
  watchResponseSchema,
} from './watch.ts';
export { WriteDeferral } from './write-deferral.ts';

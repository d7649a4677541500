export { matchesPattern } from '../protocol/index.ts';
export type { Summary } from './aggregate.ts';
export { type Days, encodeSteps, joinDays } from './consumption/day-steps.ts';
export { type Calibration, type ConsumptionQuery, consumptionOf, intendedScale } from './consumption/index.ts';
export {
  asTaken,
  catchUp,
  computeDays,
  isMoving,
  isSilentFrom,
  lastCountedMs,
  REACH_DAYS,
  reachOf,
  rulesVersionOf,
} from './consumption/stored.ts';
export {
  billOf,
  type MetricName,
  namesIn,
  type Price,
  priceId,
  pricesOf,
  priceText,
  SpotPrices,
  type SpotReader,
  type Tariff,
  targetId,
  UNITS_OF,
  unitFactor,
  unitsFor,
  withDevices,
} from './costs/index.ts';
export { QUANTITIES } from './costs/prices.ts';
export {
  ANY_EDIT,
  applyEdits,
  arrivalMark,
  covers,
  deletedFields,
  digestOf,
  keepMarks,
  markOf,
  msOf,
  ofRollup,
  type PointEdit,
  pointEditSchema,
} from './edits.ts';
export { type Era, hasReadings, sourceWithin } from './eras.ts';
export {
  ERASE_PATH,
  type EraseRequest,
  type EraseResponse,
  type Erasure,
  eraseRequestSchema,
  eraseResponseSchema,
  erasureSchema,
  HEADER_FIELDS,
  hasCondition,
  isWholeReading,
  selectsField,
  selectsValue,
} from './erasure.ts';
export {
  AGGREGATE_COLUMNS,
  type ExportEvent,
  type ExportRow,
  type ExportStart,
  eventLine,
  readEvents,
} from './events.ts';
export {
  counterOf,
  countersOf,
  type ExportRequest,
  type ExportSite,
  exportEvents,
  meaningOf,
  meterMeaningOf,
  NoMatchError,
} from './export.ts';
export { influxQlSource } from './influxql-source.ts';
export { eachStretch, exportMeans } from './means/index.ts';
export {
  ancestorsOf,
  hasRoleIn,
  type Meter,
  type MeterKey,
  meterId,
  NESTING_ROLES,
  ROLE_UNITS,
  treeOf,
} from './meters.ts';
export { metricsQlSource } from './metricsql-source.ts';
export { MOVE_PATH, type MoveStep, type MoveStepRequest, moveStepRequestSchema, moveStepSchema } from './move.ts';
export { nearNames } from './near-names.ts';
export { type Periods, periodsOf, QUARTER_MS, widened } from './periods.ts';
export { ALL_TIME, clipped, type TimeRange, timeMsOf, timeRangeOf } from './selection.ts';
export type { FieldRow, Scan, Source, SurveySource } from './source.ts';
export { daysOf, type FieldRange, hasExpired, historyStartMs, summariesOf } from './summaries.ts';
export { BYTE_ORDER_MARK, columnsOf, csvEncoder, type Encoder, localTime, ndjsonEncoder } from './text-formats.ts';
export { type Traits, WindowBuckets } from './window.ts';

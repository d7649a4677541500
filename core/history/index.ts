export type { Summary } from './aggregate.ts';
export { type ConsumptionQuery, consumptionOf, WINDOW } from './consumption/index.ts';
export { type Price, type PriceKey, priceId, priceText, UNITS_OF, unitFactor, unitsFor } from './costs/index.ts';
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
  type PointEdit,
  pointEditSchema,
} from './edits.ts';
export { clipped, type Era, hasReadings, sourceWithin } from './eras.ts';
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
export { type ExportEvent, type ExportRow, type ExportStart, eventLine, readEvents } from './events.ts';
export {
  counterOf,
  countersOf,
  type ExportRequest,
  type ExportSite,
  exportEvents,
  meaningOf,
  widened,
} from './export.ts';
export { influxQlSource } from './influxql-source.ts';
export { chartMeans, eachStretch, exportMeans } from './means/index.ts';
export { metricsQlSource } from './metricsql-source.ts';
export { MOVE_PATH, type MoveStep, type MoveStepRequest, moveStepRequestSchema, moveStepSchema } from './move.ts';
export { nearNames } from './near-names.ts';
export { periodsOf } from './periods.ts';
export { ALL_TIME, matchesPattern, type Selection, type TimeRange, timeMsOf, timeRangeOf } from './selection.ts';
export type { Source, SurveySource } from './source.ts';
export { daysOf, type FieldRange, hasExpired, summariesOf } from './summaries.ts';
export { BYTE_ORDER_MARK, columnsOf, csvEncoder, type Encoder, localTime, ndjsonEncoder } from './text-formats.ts';

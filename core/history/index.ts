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
export { ALL_TIME, matchesPattern, type Selection, type TimeRange, timeRangeOf } from './selection.ts';

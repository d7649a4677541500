export { withDeadline } from './deadline.ts';
export {
  escapeMeasurement,
  escapeName,
  quoteIdentifier,
  quoteString,
  unescapeFieldName,
  unescapeMeasurement,
  unescapeName,
  unquoteString,
} from './escape.ts';
export { type Answer, HttpClient, type HttpRequest, type RawAnswer, streamRequest } from './http-client.ts';
export { PLACED_BY, Placement, partOf, type StoreGroupConfig, storeGroupSchema } from './placement.ts';
export { queryOnce, resultSchema, type Series } from './query.ts';
export { RetryLaterError, retryAfterMsOf } from './retry-after.ts';
export { authorizationOf, type StoreConfig, type StoreDeps, storeTargetSchema } from './target.ts';

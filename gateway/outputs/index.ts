export {
  Placement,
  partOf,
  quoteIdentifier,
  type StoreConfig,
  storeTargetSchema,
} from '../../core/clients/store-client/index.ts';
export {
  asFencedStore,
  asGroup,
  copyTargets,
  createStore,
  influxRollupStore,
  type RollupMember,
  repairSide,
  rollupMembers,
} from './create.ts';
export { EmbeddedStoreClient } from './embedded-client/store.ts';
export { isBeyondRetention } from './error-body.ts';
export { othersIn, type Policy, readPolicies, settlePolicy, sharedRefusal } from './policies.ts';
export { absentFrom, pointsOf, type RepairCounts, type RepairSide, repair } from './repair/index.ts';
export { repairPairs, type StorePair } from './repair-pairs.ts';
export type {
  FencedStore,
  FlushState,
  HistoryEditor,
  QuerySeries,
  Rewrites,
  TimeSeriesStore,
  Volatility,
  WriteResult,
} from './types.ts';
export { measuredFields, VictoriaStore } from './victoria/index.ts';

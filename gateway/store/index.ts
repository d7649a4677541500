export {
  Placement,
  partOf,
  quoteIdentifier,
  type StoreConfig,
  type StoreDeps,
  type StoreGroupConfig,
  storeTargetSchema,
} from '../../core/store-client/index.ts';
export { asFencedStore, asGroup, copyTargets, createStore, repairSide } from './create.ts';
export { type Policy, policiesIn, readPolicies, settlePolicy } from './policies.ts';
export { type RepairCounts, type RepairOptions, type RepairSide, repair } from './repair/index.ts';
export { repairPairs, type StorePair } from './repair-pairs.ts';
export type {
  FencedStore,
  FencedWriteOptions,
  QuerySeries,
  RejectedPoint,
  Rewrites,
  StoreUsage,
  TimeSeriesStore,
  WriteResult,
} from './types.ts';

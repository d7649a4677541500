export { ownAccount, shardAccounts, wholeAccount } from './accounts.ts';
export {
  DedupIndex,
  type DeviceFates,
  dedupSnapshotSchema,
  deviceFatesSchema,
  type ReadingKey,
} from './dedup-index.ts';
export { IntervalSet } from './interval-set.ts';
export { Tally } from './tally.ts';

export { ownAccount, shardAccounts } from './accounts.ts';
export type { Restored } from './boot-dedup-index.ts';
export {
  DedupIndex,
  dedupSnapshotSchema,
  deviceFatesSchema,
  type ReadingKey,
  UNKNOWN_BOOT,
} from './dedup-index.ts';
export { Delivery, deliverySnapshotSchema, lostJournalSchema } from './delivery.ts';
export { IntervalSet } from './interval-set.ts';
export { followLineage, isCaughtUp, isReadable, type Journal, type Journals, journalId } from './journals.ts';
export type { Outcomes, Partition, Stretch } from './partition.ts';
export { settleReading, takeReading } from './readings.ts';
export { fingerprintOf } from './sequence-run.ts';
export { Tally } from './tally.ts';

export { ownAccount, shardAccounts, wholeAccount } from './accounts.ts';
export { type DeviceFates, deviceFatesSchema, Ledger, ledgerSnapshotSchema, type ReadingKey } from './dedup-index.ts';
export { IntervalSet } from './interval-set.ts';
export { Tally } from './tally.ts';

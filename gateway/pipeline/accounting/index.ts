export { ownAccount, shardAccounts, wholeAccount } from './accounts.ts';
export { IntervalSet } from './interval-set.ts';
export { type DeviceFates, deviceFatesSchema, Ledger, ledgerSnapshotSchema, type ReadingKey } from './ledger.ts';
export { Tally } from './tally.ts';

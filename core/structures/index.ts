export { BucketSums } from './bucket-sums.ts';
export { Cache, interned } from './cache.ts';
export { filterRecords } from './filter-records.ts';
export { getOrCreate } from './get-or-create.ts';
export { Quota, Quotas, withReserve } from './quota.ts';
export { RecentPercentiles } from './recent-percentiles.ts';
export { RecentRefusals } from './recent-refusals.ts';
export { type Serial, serial } from './serial.ts';
export { inSlices, nextTurn } from './slices.ts';

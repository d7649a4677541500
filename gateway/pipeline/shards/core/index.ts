export { type Balance, FACTOR_MIN, isLight, NEW_BALANCE, updateBalances } from './balance.ts';
export { movedShards, nextMap, type SiteView } from './next-map.ts';
export { type PlanInput, planShards } from './plan.ts';
export { decodeReport, type LoadReport, type ShardReport } from './report.ts';

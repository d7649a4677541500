export { type PointRange, rollupsToDelete } from './deleted.ts';
export { completed, withUnwritten } from './minute-view.ts';
export { type IsRedundant, redundantIn } from './redundant.ts';
export { Roller } from './roller.ts';
export { addRun, type Buckets, bucketOf, inStoredOrder, isSameSummary, rolledUpMetrics, runsIn } from './summaries.ts';

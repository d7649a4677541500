export { type PointRange, rollupsToDelete } from './deleted.ts';
export { Roller } from './roller.ts';
export { addRun, type Buckets, inStoredOrder, isSameSummary, rolledUpMetrics, runsIn } from './summaries.ts';

export { type PointRange, rollupsToDelete } from './deleted.ts';
export { Roller } from './roller.ts';
export { addRun, type Buckets, isSameSummary, rolledUpMetrics, runsIn } from './summaries.ts';

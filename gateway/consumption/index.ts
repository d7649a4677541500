export { ConsumptionJob, type ConsumptionJobOptions } from './job.ts';
export { openTargets, type Target } from './targets.ts';

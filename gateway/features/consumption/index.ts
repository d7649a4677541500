export { ConsumptionJob, type ConsumptionJobOptions } from './job.ts';
export { openStored, readOnce } from './reader.ts';
export { openTargets, type Target } from './targets.ts';

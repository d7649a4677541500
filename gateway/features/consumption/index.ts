export { ConsumptionJob, type ConsumptionJobOptions } from './job.ts';
export { openStored } from './reader.ts';
export { openTargets, type Target } from './targets.ts';

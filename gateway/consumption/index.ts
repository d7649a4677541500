export { ConsumptionJob } from './job.ts';
export { openTargets } from './targets.ts';

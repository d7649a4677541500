export { auditVerifyJob } from './audit-verify.ts';
export { jobsConfigSchema } from './config.ts';
export { jobKey, jobsView, readJobRecords } from './record.ts';
export { fillJobMetrics, JobRunner } from './runner.ts';
export { cronSchedule, isCronExpression, type Schedule } from './schedule.ts';
export { StoreRepairs } from './store-repair.ts';
export { storeUsageJob } from './store-usage.ts';
export type { Job, JobContext } from './types.ts';

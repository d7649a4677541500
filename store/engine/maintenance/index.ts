export { type JobRunner, JobThread } from './job-runner.ts';
export {
  type CompactJob,
  chunkFileId,
  chunkPath,
  type FileDamage,
  type Job,
  type JobResult,
  type Places,
  placesOf,
  type SealJob,
} from './jobs.ts';
export { perform } from './perform.ts';

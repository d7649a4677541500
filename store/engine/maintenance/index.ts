export { type Helper, HelperThread } from './helper.ts';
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

import { backup } from './backup.ts';
import { check } from './check.ts';
import { compact } from './compact.ts';
import type { Job, JobResult } from './jobs.ts';
import { seal } from './seal.ts';

export async function perform(job: Job): Promise<JobResult> {
  switch (job.type) {
    case 'seal':
      return seal(job);
    case 'compact':
      return compact(job);
    case 'check':
      return check(job);
    case 'backup':
      return backup(job);
  }
}

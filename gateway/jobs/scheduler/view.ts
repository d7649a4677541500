import type { JobRecord, JobsView } from '../../../core/protocol/index.ts';
import type { Job } from './types.ts';

/** Combines the configured jobs with their stored records. A job that no leader has scheduled yet has no due time. */
export function jobsView(
  jobs: readonly Pick<Job, 'name' | 'schedule'>[],
  records: ReadonlyMap<string, JobRecord>,
  leader: string | undefined,
): JobsView {
  const known = jobs.map(({ name, schedule }) => ({ schedule, ...records.get(name), name }));
  const byName = known.sort((a, b) => (a.name < b.name ? -1 : 1));
  return { ...(leader !== undefined && { leader }), jobs: byName };
}

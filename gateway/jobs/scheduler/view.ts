import { z } from 'zod';
import { type JobRecord, jobRecordSchema } from './record.ts';
import type { Job } from './types.ts';

/** A site's jobs, as any of its gateways reports them. */
export const jobsViewSchema = z.object({
  /** The gateway that runs the jobs; absent while there is no leader. */
  leader: z.string().optional(),
  jobs: z.array(jobRecordSchema.partial({ nextDueMs: true }).extend({ name: z.string() })),
});
export type JobsView = z.output<typeof jobsViewSchema>;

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

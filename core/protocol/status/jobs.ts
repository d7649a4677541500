import { z } from 'zod';

const startSchema = z.object({
  /** When the run started, on the wall clock of the gateway that ran it. */
  startedAtMs: z.number(),
  gateway: z.string(),
  fencingToken: z.number(),
});

/** A job's replicated state, which survives leader changes. */
export const jobRecordSchema = z.object({
  schedule: z.string(),
  /** The wall time at which the job is next due. A new leader runs it immediately if this is in the past. */
  nextDueMs: z.number(),
  /** The run in progress. A crashed leader's entry remains until the next run. */
  running: startSchema
    .extend({ progress: z.object({ done: z.number(), total: z.number(), what: z.string() }).optional() })
    .optional(),
  last: startSchema
    .extend({ durationMs: z.number(), outcome: z.enum(['succeeded', 'failed']), detail: z.string().optional() })
    .optional(),
  /** Consecutive failures up to the last run. */
  failures: z.number().optional(),
});
export type JobRecord = z.infer<typeof jobRecordSchema>;

/** A site's jobs, as any of its gateways reports them. */
export const jobsViewSchema = z.object({
  /** The gateway that runs the jobs; absent while there is no leader. */
  leader: z.string().optional(),
  jobs: z.array(jobRecordSchema.partial({ nextDueMs: true }).extend({ name: z.string() })),
});
export type JobsView = z.output<typeof jobsViewSchema>;

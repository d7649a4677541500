import { z } from 'zod';
import { operation } from '../gateway-client/index.ts';

const changeSchema = z.strictObject({
  schedule: z
    .string()
    .max(100)
    .optional()
    .describe("`hourly`, `daily`, `weekly`, HH:MM, a cron expression or `off`, in the site's time zone."),
  folder: z
    .string()
    .min(1)
    .max(1_024)
    .optional()
    .describe('An existing folder of this gateway, which then makes the backups.'),
  keep: z.int().min(1).max(1_000).optional(),
});
export type BackupsChange = z.output<typeof changeSchema>;

/** The backup setting and the outcome of its runs, as stored in the KV store. */
export const backupsSchema = changeSchema.required().extend({
  /** Part of each file's name, so that sites can share a folder. */
  id: z.string().regex(/^[0-9a-z]+$/),
  gateway: z.string(),
  host: z.string(),
  timeZone: z.string(),
  /** Whether the folder was on another disk than `/` when it was chosen. */
  isMounted: z.boolean(),
  /** Stays in the past until a run succeeds. */
  dueMs: z.number(),
  failures: z.int(),
  /** Why the last run failed. */
  error: z.string().optional(),
  /** The last successful run. */
  last: z.object({ atMs: z.number(), durationMs: z.number(), file: z.string(), bytes: z.number() }).optional(),
});
export type Backups = z.output<typeof backupsSchema>;

const viewSchema = z.object({ backups: backupsSchema.optional(), problem: z.string().optional() });
export type BackupsView = z.output<typeof viewSchema>;

/** These only schedule backups. No route returns their files, which hold the site key. */
export const BACKUPS = {
  get: operation('GET /backups', 'The backup schedule and its last run.', { console: true, response: viewSchema }),
  set: operation('POST /backups', 'Change the schedule, folder or number of backups.', {
    access: 'admin',
    console: true,
    audit: 'backups.set',
    isSelfAudited: true,
    body: changeSchema,
    response: viewSchema,
  }),
};

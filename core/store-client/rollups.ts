import { z } from 'zod';

/** POST /store/rollups: the leader of a site has an embedded store roll up what has changed, and tells it the time for retention. */
export const ROLLUPS_PATH = '/store/rollups';

export const rollupRequestSchema = z.object({
  database: z.string(),
  /** Mesh time. */
  nowMs: z.number().min(-9e12).max(9e12),
  isTimeDoubtful: z.boolean(),
  /** Rolls up only what is about to expire. */
  isExpiringOnly: z.boolean(),
});
export type RollupRequest = z.output<typeof rollupRequestSchema>;

const rollupOutcomeSchema = z.object({
  /** Points written. */
  minutes: z.number(),
  hours: z.number(),
  /** Rollups that stayed, because the readings for their bucket are only a part. */
  kept: z.number(),
  /** False while retention goes by running time, because the reported time is doubtful or has jumped. */
  isTimeTrusted: z.boolean(),
});
export type RollupOutcome = z.output<typeof rollupOutcomeSchema>;

/** `busy`: the work goes on, and the request is to be repeated. */
export const rollupResponseSchema = z.union([
  rollupOutcomeSchema,
  z.object({ busy: z.literal(true) }),
  z.object({ error: z.string() }),
]);

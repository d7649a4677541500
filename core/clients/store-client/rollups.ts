import { z } from 'zod';

/** The site's leader posts here to make an embedded store roll up changed data, and to give it the time for retention. */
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
  /** The number of minute and hour rollup points written. */
  minutes: z.number(),
  hours: z.number(),
  /** Existing rollups that were kept because their bucket's raw readings are incomplete. */
  kept: z.number(),
  /** False if the store distrusts the reported time (it is doubtful or has jumped), and applies retention by elapsed time instead. */
  isTimeTrusted: z.boolean(),
});
export type RollupOutcome = z.output<typeof rollupOutcomeSchema>;

/**
 * `busy` means that the store is still computing rollups, so the caller should repeat the request to get the outcome. `progress` is [items
 * done, total items, the word for those items].
 */
export const rollupResponseSchema = z.union([
  rollupOutcomeSchema,
  z.object({ busy: z.literal(true), progress: z.tuple([z.number(), z.number(), z.string()]).optional() }),
  z.object({ error: z.string() }),
]);

import { z } from 'zod';

/** Clock state persisted across restarts, mainly the frequency, which is used until a master supplies a better one. */
export const savedClockSchema = z.object({
  version: z.literal(1),
  /** How much faster mesh time runs than the monotonic clock. */
  frequencyPpm: z.number().min(-1_000).max(1_000),
  /** Whether the rate of mesh time had been averaged long enough to be stable. */
  isSettled: z.boolean(),
  /** Mesh time at the last save. After a restart, a system clock that is well behind this time is presumed wrong. */
  lastMs: z.number().optional(),
  /** Present if an operator set the time. `aheadMs`: that time minus system time. `systemAheadMs`: system time minus monotonic time. */
  pin: z.object({ aheadMs: z.number(), systemAheadMs: z.number() }).optional(),
});
export type SavedClock = z.infer<typeof savedClockSchema>;

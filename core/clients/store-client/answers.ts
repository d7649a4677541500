import { z } from 'zod';

export const storeCountSchema = z.object({
  points: z.number(),
  numbered: z.number(),
  deleted: z.object({ points: z.number(), numbered: z.number() }).optional(),
  /** The readings that the retention has deleted, and those as old that were deleted on purpose. Imprecise by itself, but not when added to the others. */
  expired: z.object({ points: z.number(), numbered: z.number() }).optional(),
  /** Whether the store's retention may have deleted readings that were not counted, in which case a low count does not prove a loss. */
  mayHaveExpired: z.boolean(),
  mayCountTwice: z.literal(true).optional(),
});
export type StoreCount = z.infer<typeof storeCountSchema>;

/** One device's recent `lattice doctor` probe readings: their raw values, and the number of buckets in a chart of them. */
export const storeProbesSchema = z.object({ marks: z.array(z.number()), buckets: z.int() });

import { z } from 'zod';

export const storeCountSchema = z.object({
  points: z.number(),
  numbered: z.number(),
  /** The store's retention may have deleted some, so a shortfall proves no loss. */
  mayHaveExpired: z.boolean(),
  mayCountTwice: z.literal(true).optional(),
});
export type StoreCount = z.infer<typeof storeCountSchema>;

/** The recent probes of one device: their raw values, and how many buckets a chart of them has. */
export const storeProbesSchema = z.object({ marks: z.array(z.number()), buckets: z.int() });

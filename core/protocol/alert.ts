import { z } from 'zod';

/**
 * Something unusual in the readings of a device, published by the gateway that has them under `mesh/v1/{site}/{device}/alert`,
 * QoS 1: once when it begins, and once when it is over.
 */
export const alertSchema = z.object({
  metric: z.string(),
  state: z.enum(['open', 'over']),
  /** Stamp of the first unusual reading; with the metric it names the alert. */
  fromMs: z.number(),
  /** Stamp of the last unusual reading so far. */
  tsMs: z.number(),
  /** That reading's value, and what was expected. */
  value: z.number(),
  expected: z.number(),
  /** How many times the usual deviation it lay off. */
  deviations: z.number(),
  /** The gateway. */
  by: z.string(),
});
export type Alert = z.infer<typeof alertSchema>;

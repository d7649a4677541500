import { z } from 'zod';

/**
 * An anomaly in a device's readings. The owning gateway publishes it to `mesh/v1/{site}/{device}/alert` at QoS 1, when it starts
 * and when it ends.
 */
export const alertSchema = z.object({
  metric: z.string(),
  state: z.enum(['open', 'over']),
  /** The first anomalous reading's timestamp; together with the metric it identifies the alert. */
  fromMs: z.number(),
  /** The latest anomalous reading's timestamp. */
  tsMs: z.number(),
  /** The latest anomalous reading's value. */
  value: z.number(),
  expected: z.number(),
  /** The distance from `expected`, in typical deviations. */
  deviations: z.number(),
  /** The reporting gateway. */
  by: z.string(),
});
export type Alert = z.infer<typeof alertSchema>;

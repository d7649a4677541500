import { z } from 'zod';

/** Simulated network conditions, shared by all connections like a single uplink. */
export const networkSchema = z.strictObject({
  delayMs: z.number().min(0).max(60_000).default(0).describe('One-way latency.'),
  jitterMs: z.number().min(0).max(60_000).default(0).describe('Largest random extra latency; order is kept.'),
  bytesPerSecondMax: z.number().positive().optional().describe('Shared bandwidth in each direction.'),
  state: z
    .enum(['up', 'stalled', 'cut'])
    .default('up')
    .describe('`stalled` silently holds traffic back; `cut` breaks and refuses connections.'),
  broker: z.int().min(0).optional().describe('Affect only this index of `brokers`, from 0.'),
});
export type NetworkConditions = z.infer<typeof networkSchema>;

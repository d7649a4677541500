import { z } from 'zod';

export const stateConfigSchema = z.strictObject({
  flushIntervalMs: z.int().min(5).max(10_000).default(50).describe('Interval between disk flushes and pushes.'),
  pullIntervalMs: z.int().min(100).max(600_000).default(2_000).describe('Interval between anti-entropy pulls.'),
  lastValueIntervalMs: z
    .int()
    .min(50)
    .max(600_000)
    .default(1_000)
    .describe(
      "Interval for sharing changed last values; ten times as long with `buffer.wear: low`. A lone gateway saves a device's changing numbers every 30 s.",
    ),
  metricNamesMax: z
    .int()
    .min(100)
    .max(13_000)
    .default(4_000)
    .describe("Distinct metric names in the fleet; at most a fifth of the store's field limit."),
  docsMax: z.int().min(1_000).max(2_000_000).default(250_000).describe('Document limit; new ones are rejected.'),
});
export type StateConfig = z.output<typeof stateConfigSchema>;

import { z } from 'zod';
import { deviceMetaSchema } from '../device-meta.ts';
import { metricSettingSchema } from './metric-settings.ts';

/** The payload of the `decoded` topic: a device's changes since the previous such message. */
export const decodedSchema = z.object({
  readings: z.int().min(0).describe('Readings that were merged into `values`.'),
  ts: z.int().optional().describe("The device's timestamp of the last one, in Unix ms."),
  values: z.record(z.string(), z.union([z.number(), z.boolean(), z.string(), z.null()])),
  units: z.record(z.string(), z.string()).optional(),
  availability: z.enum(['online', 'offline']).optional(),
  meta: deviceMetaSchema.optional(),
  settings: z
    .record(z.string(), metricSettingSchema)
    .optional()
    .describe('The metric settings, if the device has or had any. Its `state` topic then has the raw values.'),
});
export type Decoded = z.infer<typeof decodedSchema>;

/** How often a device's field was not stored as it was sent, and the latest reason. */
export const countedIssueSchema = z
  .object({
    field: z.string(),
    reason: z.string(),
    count: z.int(),
    lastMs: z.number(),
  })
  .meta({ id: 'FieldIssue' });
export type CountedIssue = z.infer<typeof countedIssueSchema>;

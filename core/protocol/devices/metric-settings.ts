import { z } from 'zod';
import { deviceLabelSchema } from './device-labels.ts';
import { METRIC_KINDS } from './number-kinds.ts';

const text = deviceLabelSchema.shape.label.unwrap().min(1, 'must not be empty');

/** What a user has set for one metric of one device. The value is `raw × scale + offset`, and the range applies to that. */
export const metricSettingSchema = z
  .object({
    scale: z.number().refine((scale) => scale !== 0, 'must not be 0'),
    offset: z.number(),
    min: z.number().describe('A lower value is unavailable.'),
    max: z.number().describe('A higher value is unavailable.'),
    unit: text.max(32, 'must be at most 32 characters'),
    sentIn: text
      .max(32, 'must be at most 32 characters')
      .describe('The unit that the device sends without stating it. It sets the scale and offset, or the unit.'),
    label: text,
    states: text
      .regex(/^([^/]+)\/(?!\1$)[^/]+$/, 'must be two different words, such as open/closed')
      .describe('The words for true (1) and false (0). Default: from the device or the name.'),
    counter: z.boolean().describe('Whether the metric is a running total. Default: from its device or name.'),
    kind: z
      .enum(METRIC_KINDS)
      .describe('What the values mean. It replaces `counter`. Default: from the device or the name.'),
    optional: z.boolean().describe('Alert rules do not report the metric as missing.'),
    verbatim: z.boolean().describe('Error values, and values that a field flags as invalid, are stored as readings.'),
    formula: z.string(),
    maxAgeMs: z
      .int()
      .min(1_000)
      .describe("The age at which a formula's input is stale. Default: from how often it reports."),
    virtual: z.boolean().describe('The device does not report, so a gateway publishes the results of the formula.'),
  })
  .partial()
  .meta({ id: 'MetricSettings' });
export type MetricSetting = z.infer<typeof metricSettingSchema>;
export type MetricOption = keyof MetricSetting;
export const METRIC_OPTIONS = metricSettingSchema.keyof().options;

/** An absent option is kept, and `null` clears one. */
export type MetricChange = { [Option in MetricOption]?: MetricSetting[Option] | null };

export function isRescaled({ scale = 1, offset = 0 }: MetricSetting = {}): boolean {
  return scale !== 1 || offset !== 0;
}

/** Whether the setting can change a value or make it unavailable. */
export function isCorrecting(setting: MetricSetting = {}): boolean {
  return isRescaled(setting) || (setting.min ?? setting.max) !== undefined;
}

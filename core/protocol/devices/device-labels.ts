import { z } from 'zod';

export const lineOfText = (lengthMax: number) =>
  z
    .string()
    .trim()
    .max(lengthMax, `must be at most ${lengthMax} characters`)
    .regex(/^[^\p{Cc}\p{Cs}\p{Zl}\p{Zp}\u202a-\u202e\u2066-\u2069]*$/u, 'must not contain control characters');
const text = lineOfText(100);

/** A device's display name and location. In an update, an absent field is kept and an empty one is removed. */
export const deviceLabelSchema = z.strictObject({ label: text.optional(), location: text.optional() });
export type DeviceLabel = z.infer<typeof deviceLabelSchema>;

const SILENCE_RANGE = 'must be from 10 seconds to 30 days';
/** A label with the owner's silence limit. `GET /device-labels` omits the limit, because older clients reject unknown fields there. */
export const deviceSettingsSchema = deviceLabelSchema.extend({
  silentAfterMs: z
    .int(SILENCE_RANGE)
    .min(10_000, SILENCE_RANGE)
    .max(30 * 86_400_000, SILENCE_RANGE)
    .nullish()
    .describe('How long the device may send nothing. Null returns to the declared or learned limit.'),
});
export type DeviceSettings = z.infer<typeof deviceSettingsSchema>;

/** Whether the text typed for a new device is a label, such as "Cold room", rather than a device name, a topic or a pattern. */
export const isLabel = (text: string): boolean => /[^\w.*/#+-]/.test(text.trim());

export const deviceLabelsSchema = z.object({
  revision: z.int().describe('Of the latest change.'),
  labels: z
    .array(z.tuple([z.string(), deviceLabelSchema]))
    .optional()
    .describe('By device; absent if `revision` is the one asked with.'),
  renamed: z
    .array(z.tuple([z.string(), z.string()]))
    .optional()
    .describe('Own names, with the present ones.'),
  replaced: z
    .array(z.tuple([z.string(), z.number()]))
    .optional()
    .describe('Sensors that were merged into their successors, with the time in ms.'),
});
export type DeviceLabels = z.infer<typeof deviceLabelsSchema>;

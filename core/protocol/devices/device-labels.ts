import { z } from 'zod';
import { BUILT_IN_KEYS, OTHER_KEYS, termFault } from './selector.ts';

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

export const ATTRIBUTES_MAX = 32;
export const RESERVED_KEYS = [...BUILT_IN_KEYS, ...OTHER_KEYS];
export const attributeKeySchema = z
  .string()
  .regex(/^\p{L}[\p{L}\p{N}_]{0,31}$/u, 'must start with a letter, and have at most 32 letters, digits and underscores')
  .refine((key) => key === key.normalize().toLowerCase(), 'must be in lower case')
  .refine((key) => !RESERVED_KEYS.includes(key), 'is reserved');
/** In an update, an absent attribute is kept and an empty one is removed. A number is kept as text. */
export const attributesSchema = z.record(attributeKeySchema, z.union([text, z.number().transform(String).pipe(text)]));

const SECRET_NAMES = [
  /pass_?(?:word|wort|wd|phrase|code|key)|secret(?!ar)|token|credential|connection_?string|kennwort|contraseña|mot_de_passe/,
  /(?:^|_)(?:pass|pwd?|psk|puk|sas|jwt|bearer|auth|authorization|(?:sim_?pin|(?:pin|auth|access|claim|setup|install)_?code))\d*(?:_|$)/,
  /(?<!mon|tur|hoc|hot|whis|don)keys?(?:_?(?:\d+|hex|b64|base64|value))?_?$/,
];
/** Whether a column's heading or an attribute's name suggests a password, token or key, such as `AppKey` or `Access token`. */
export function looksLikeSecret(name: string): boolean {
  const words = name.normalize().replace(/(?<=\p{Ll})(?=\p{Lu})|[^\p{L}\p{N}]+/gu, '_');
  return SECRET_NAMES.some((pattern) => pattern.test(words.toLowerCase()));
}

/** The attributes that a change may not set, since every user can read attributes. It may remove them. */
export const secretAttributes = (attributes: Record<string, string> = {}): string[] =>
  Object.keys(attributes).filter((key) => attributes[key] !== '' && looksLikeSecret(key));
/** For users other than operators: a site may have stored such attributes before they were refused. */
export const withoutSecrets = (attributes: Record<string, string>): Record<string, string> =>
  Object.fromEntries(Object.entries(attributes).filter(([key]) => !looksLikeSecret(key)));
export const secretText = (name: string): string => `"${name}" looks like a secret, and every user can read attributes`;

const term = lineOfText(200).refine((text) => !termFault(text), { error: ({ input }) => termFault(String(input)) });
export const whereSchema = z
  .array(term)
  .max(50)
  .describe('Terms such as `type=freezer`, `location=Store 01` or `firmware!=1.2.*`. See docs/fleets.md.');
/** For a query, in which `where` may be given once or several times. */
export const whereQuerySchema = z.preprocess((given) => [given].flat(), whereSchema).optional();

const SILENCE_RANGE = 'must be from 10 seconds to 30 days';
/** A label with attributes and a silence limit. */
export const deviceSettingsSchema = deviceLabelSchema.extend({
  attributes: attributesSchema.optional(),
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
  isPartial: z.boolean().optional().describe('Set if only some devices are listed. A deleted label is then empty.'),
  attributes: z
    .array(z.tuple([z.string(), z.record(z.string(), z.string())]))
    .optional()
    .describe('By device; only if asked for, and with `labels`.'),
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

import { z } from 'zod';
import { operation } from '../clients/gateway-client/index.ts';
import { metricSettingSchema, whereSchema } from '../protocol/index.ts';
import { recordSchema, revisionQuery } from '../protocol/records.ts';
import { stateSchema } from '../protocol/shadow/document.ts';
import { storedUnits, typedLimit } from './limits.ts';
import { programSchema } from './updates.ts';

const name = z
  .string()
  .regex(/^[A-Za-z0-9][\w.-]{0,63}$/, 'must be 1 to 64 letters, digits, dots, dashes or underscores');
const pattern = z.string().regex(/^[\w.*-]{1,64}$/, 'must be a device name, in which * matches any characters');
const metric = z.string().min(1).max(256);
const setting = z.strictObject(metricSettingSchema.omit({ virtual: true }).shape);
const limit = typedLimit.optional();
const typedSetting = setting.extend({ offset: limit, min: limit, max: limit });

const fields = {
  devices: z.array(pattern).optional().describe('Names, in which * matches any characters. Default: all devices.'),
  exclude: z.array(pattern).optional(),
  where: whereSchema.optional(),
  priority: z
    .int()
    .optional()
    .describe('Where profiles overlap, the highest priority wins, and then the name that sorts first. Default: 0.'),
  metrics: z.record(metric, setting).optional().describe('Settings and formulas, by metric.'),
  shadow: stateSchema.optional().describe('Desired shadow settings.'),
  sensors: z.array(z.string().max(32)).max(32).optional().describe("A Pi's sensors, such as `bme280@0x77`."),
  program: programSchema.optional(),
};

/** What a kind of device should have. Its limits are in the stored units. */
export const profileSchema = z.object({ name, ...fields });
export type Profile = z.output<typeof profileSchema>;

/** A profile as users write it, whose limits may have units. */
export const typedProfileSchema = z.strictObject({
  name,
  ...fields,
  metrics: z.record(metric, typedSetting).optional().describe('Settings and formulas, by metric.'),
});
export type TypedProfile = z.output<typeof typedProfileSchema>;

const nullable = <Shape extends Record<string, z.ZodType>>(shape: Shape) =>
  Object.fromEntries(Object.entries(shape).map(([key, each]) => [key, each.nullish()])) as unknown as {
    [Key in keyof Shape]: z.ZodOptional<z.ZodNullable<Shape[Key]>>;
  };

const profileViewSchema = recordSchema('Profile', profileSchema.shape, {
  matches: z.int().describe('How many devices match now.'),
  examples: z.array(z.string()).describe('The first ten of them.'),
});
export type ProfileView = z.output<typeof profileViewSchema>;

const named = z.object({ name: pattern.describe('A name, or a pattern for the profile that selects exactly that.') });
const change = { isSelfAudited: true, query: revisionQuery } as const;

export const PROFILES = {
  list: operation('GET /profiles', 'List the profiles, in the order in which they win.', {
    response: z.array(profileViewSchema),
  }),
  get: operation('GET /profiles/:name', 'Get a profile.', { params: named, response: profileViewSchema }),
  set: operation('POST /profiles', 'Add or replace a profile.', {
    ...change,
    audit: 'profile.set',
    body: typedProfileSchema.extend({ storedUnits }),
    response: profileViewSchema,
  }),
  edit: operation(
    'POST /profiles/:name',
    'Change a profile by a JSON Merge Patch, in which null removes a value. With a selector or a pattern, it adds a missing one.',
    {
      ...change,
      audit: 'profile.set',
      params: named,
      body: z.strictObject({
        ...nullable(fields),
        metrics: z.record(metric, z.strictObject(nullable(typedSetting.shape)).nullable()).nullish(),
        storedUnits,
      }),
      response: profileViewSchema,
    },
  ),
  remove: operation('DELETE /profiles/:name', 'Remove a profile. Its devices keep their own settings and readings.', {
    ...change,
    audit: 'profile.remove',
    params: named,
  }),
};

import { z } from 'zod';
import { operation } from '../clients/gateway-client/index.ts';
import { alertNameSchema } from '../protocol/alerts/alert-rules.ts';
import { isTimeZone } from '../protocol/index.ts';
import { recordSchema, revisionQuery } from '../protocol/records.ts';
import { UNIT_SYSTEMS } from '../protocol/units/index.ts';

/**
 * The console's own paths. A public URL's path must not begin with one: a reverse proxy may or may not strip the public URL's path from
 * requests, and the console could not distinguish the two cases.
 */
const CONSOLE_PATH =
  /^\/(api|login|logout|health|wall|boards|devices|explore|topics|alerts|automations|cluster|settings|account|invite)(\/|$)/;

const publicUrl = z
  .string()
  .max(200)
  .superRefine((text, context) => {
    const url = /^https?:\/\/[^\s@?#]+$/i.test(text) && URL.canParse(text) ? new URL(text) : undefined;
    if (url === undefined || !/^[\w.:[\]-]+(\/[\w.~-]+)*\/?$/.test(url.host + url.pathname))
      context.addIssue('must be an address such as https://farm.example/lattice, without a login, ? or #');
    else if (CONSOLE_PATH.test(url.pathname))
      context.addIssue('has a path that the console uses itself; choose another, such as /lattice');
  })
  .overwrite((text) => (URL.canParse(text) ? new URL(text).href.replace(/\/$/, '') : text));

const address = z.union([z.ipv4(), z.ipv6(), z.cidrv4(), z.cidrv6()]);
const proxy = z
  .string()
  .refine((text) => address.safeParse(text).success, 'must be an IP address, or a range such as 172.17.0.0/16')
  .refine((text) => !text.endsWith('/0'), 'must not include every address');

/** A web page's origin (RFC 6454), saved as browsers send it. */
const origin = z
  .string()
  .max(200)
  .refine(
    (text) => /^https?:\/\/[^\s/\\@?#*,]+\/?$/i.test(text) && URL.canParse(text),
    'must be an address such as https://app.example or http://localhost:5173, without a path or *',
  )
  .overwrite((text) => (URL.canParse(text) ? new URL(text).origin : text));

// A bare offset such as +01:00 is refused, because it would miss daylight saving time.
const timeZone = z
  .string()
  .refine((name) => /^[a-z]/i.test(name) && isTimeZone(name), 'must be a name such as Europe/Berlin');

const DAYS = 'must be from 1 to 36500 days, or forever';
const retentionDays = z.union([z.number().min(1, DAYS).max(36_500, DAYS), z.literal('forever')], DAYS);

const units = z.enum(UNIT_SYSTEMS, 'must be metric or us');

/** The settings that an operator can save. Even users with the `reader` role can see them, so none may be a secret. */
export const savedSettingsSchema = z
  .object({
    timeZone,
    units,
    retentionDays,
    publicUrl,
    trustedProxies: z.array(proxy).max(32),
    allowedOrigins: z.array(origin).max(32),
    notify: alertNameSchema,
  })
  .partial();
export type SavedSettings = z.output<typeof savedSettingsSchema>;
export type SettingName = keyof SavedSettings;

/** The values in force. Without `retentionDays`, the store's own retention applies. `publicUrl` has no trailing slash. */
const settingsSchema = savedSettingsSchema.extend({ timeZone: z.string(), trustedProxies: z.array(z.string()) });
export type SiteSettings = z.output<typeof settingsSchema>;

/** A setting that the gateway `node` has in its own configuration, under `key`. It overrides the site-wide value that an operator saved. */
export const overrideSchema = z.object({
  name: z.literal('retentionDays'),
  value: z.number(),
  key: z.string(),
  node: z.string(),
});
export type Override = z.output<typeof overrideSchema>;

const viewSchema = recordSchema(
  'SiteSettings',
  { saved: savedSettingsSchema },
  {
    state: z.enum(['unloaded', 'saved', 'current']).describe('`unloaded`: only defaults. `saved`: possibly outdated.'),
    settings: settingsSchema,
    overrides: z.array(overrideSchema),
  },
);
export type SettingsView = z.output<typeof viewSchema>;

const changeSchema = z.strictObject({
  timeZone: timeZone.nullish(),
  units: units.nullish(),
  retentionDays: retentionDays.nullish(),
  publicUrl: publicUrl.nullish(),
  trustedProxies: savedSettingsSchema.shape.trustedProxies.nullish(),
  allowedOrigins: savedSettingsSchema.shape.allowedOrigins
    .nullish()
    .describe('The web pages that may call the API with a password.'),
  notify: alertNameSchema
    .nullish()
    .describe(
      "The contact that hears of the site's problems, and of rules without recipients, or `nobody`. Default: the first contact.",
    ),
  confirm: z.boolean().optional().describe('Required for a shorter retention, which deletes readings.'),
});
export type SettingsChange = z.output<typeof changeSchema>;

const expiringSchema = z.object({
  beforeMs: z.number(),
  timeZone: z.string(),
  values: z.number().optional().describe('Absent if the store could not count them.'),
  devices: z.number().optional(),
  hasRollups: z.boolean(),
});
export type Expiring = z.output<typeof expiringSchema>;

const nodeSchema = z.object({
  node: z.string(),
  version: z.string(),
  usedBytes: z.number(),
  freeBytes: z.number(),
  hasStore: z.boolean().describe('Whether the embedded store runs on this node.'),
  growthBytesPerDay: z.number().optional(),
  fullInDays: z.number().optional(),
  storeRetentionDays: z.union([z.number(), z.literal('forever')]).optional(),
});
export type NodeUsage = z.output<typeof nodeSchema>;

const step = z.enum(['login', 'region', 'phone', 'device', 'alarm', 'backup', 'recoveryCode']);
export type ChecklistStep = z.output<typeof step> | 'heartbeat';
const checklistSchema = z.object({
  isShown: z.boolean(),
  done: z.record(step, z.boolean()),
  hasHeartbeat: z.boolean().describe('Whether the heartbeat step is done.'),
  dhcp: z
    .object({ address: z.string(), mac: z.string() })
    .optional()
    .describe('Set if the address that devices get is from DHCP.'),
  fixedZone: z.string().optional().describe("The site's time zone, if settings.yaml gave it one."),
  region: z
    .object({ timeZone: z.string(), units })
    .optional()
    .describe('What the step `region` proposes, if the request has a time zone.'),
});
export type Checklist = z.output<typeof checklistSchema>;

export const SETTINGS = {
  get: operation('GET /settings', "The site's time zone, units, retention, public URL, proxies, origins and contact.", {
    console: true,
    scope: 'open',
    query: z.strictObject({ local: z.stringbool().optional().describe("Read this gateway's copy, without a quorum.") }),
    response: viewSchema,
  }),
  set: operation('POST /settings', 'Change the named settings; null restores a default.', {
    access: 'admin',
    console: true,
    query: revisionQuery,
    audit: 'site.set',
    isSelfAudited: true,
    body: changeSchema,
    response: viewSchema,
  }),
  preview: operation('POST /settings/preview', 'Check a change, and count the readings that it would delete.', {
    console: true,
    isIdempotent: true,
    timeoutMs: 90_000,
    body: changeSchema,
    response: z.object({ expiring: expiringSchema.optional() }),
  }),
  units: operation('GET /account/units', "The caller's choice of units, if any, and the site's.", {
    console: true,
    scope: 'open',
    response: z.object({
      own: units.optional(),
      site: units.optional(),
      hasChecklist: z.boolean().optional().describe('Whether Home shows the checklist to the caller.'),
    }),
  }),
  setUnits: operation('POST /account/units', "Choose the caller's units in the console; null follows the site.", {
    access: 'reader',
    console: true,
    scope: 'open',
    body: z.strictObject({ units: units.nullable() }),
  }),
  checklist: operation(
    'POST /settings/checklist',
    "Check a new site's first steps, and save whether Home shows them.",
    {
      access: 'admin',
      console: true,
      isIdempotent: true,
      body: z.strictObject({
        isShown: z.boolean().optional(),
        timeZone: z.string().max(64).optional().describe("The caller's time zone, for `region`."),
      }),
      response: checklistSchema,
    },
  ),
  node: operation('GET /settings/node', "This node's version and disk use, with a forecast.", {
    console: true,
    scope: 'refuse',
    response: nodeSchema,
  }),
};

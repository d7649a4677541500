import { z } from 'zod';
import { DAY_MS } from '../base/time/units.ts';
import { operation } from '../clients/gateway-client/index.ts';

export const HUB_KEYS = {
  /** Exists once a hub has invited a site. */
  enabled: 'lattice/hub/v1/enabled',
  members: 'lattice/hub/v1/members/',
  /** On a site that is connected to a hub: the encrypted credential with which the site authenticates to the hub. */
  uplink: 'lattice/hub/v1/uplink',
};

/** The CRDT collection with a document for each site that has connected or was revoked. */
export const HUB_MEMBERS = 'hub-member';

const name = z
  .string()
  .regex(/^[A-Za-z0-9][\w.-]{0,63}$/, 'must be up to 64 letters, digits, dots, hyphens or underscores');
export const hubUrlSchema = z
  .url({ protocol: /^https?$/, error: 'must begin with https://' })
  .max(200)
  .regex(/^[\w.:/~%[\]-]+$/, 'must have no user, query or fragment');

const quota = z.strictObject({
  seriesMax: z.int().positive().optional().describe('How many metrics the site may store, over all its devices.'),
  valuesPerDayMax: z.int().positive().optional().describe('How many values the site may send in a day.'),
});
export const QUOTA_DEFAULTS = { seriesMax: 2_000, valuesPerDayMax: 20_000_000 } as const;
/** An absent limit has its default. */
export type HubQuota = z.infer<typeof quota>;

export const hubMemberSchema = z
  .object({
    name,
    id: z.string(),
    state: z.enum(['invited', 'connected', 'revoked']),
    invitedMs: z.number(),
    expiresMs: z.number().describe('When the token expires, if it is unused.'),
    connectedMs: z.number().optional(),
    wasConnected: z.boolean().optional().describe('The invitation replaced a connected site, which is expected back.'),
    quota,
  })
  .meta({ id: 'HubMember' });
export type HubMember = z.infer<typeof hubMemberSchema>;

const uplink = z
  .object({
    state: z.enum(['none', 'connecting', 'connected', 'unreachable', 'revoked', 'over-quota', 'copy']),
    name: z.string().optional().describe("This site's name at the hub."),
    urls: z.array(z.string()).optional(),
    connectedMs: z.number().optional(),
    lastContactMs: z.number().optional().describe("The hub's last response to this node since its start."),
    reason: z.string().optional(),
    readings: z.object({ backlog: z.number(), sent: z.number(), stored: z.number() }).optional(),
  })
  .meta({ id: 'Uplink' });
export type UplinkStatus = z.infer<typeof uplink>;

export const hubDeletionSchema = z.object({
  id: z.string(),
  site: name,
  kind: z
    .enum(['delete', 'rename', 'merge', 'correction', 'records'])
    .describe(
      'A correction removed or replaced single readings. `records` changed prices, limits, notes, units, kinds, calibrations or the time zone.',
    ),
  state: z.enum(['kept', 'undoing', 'undone']),
  atMs: z.number(),
  expiresMs: z.number(),
  devices: z.array(z.string()).describe('`*` stands for more than 100.'),
  to: z.string().optional(),
  spans: z.array(z.tuple([z.number(), z.number()])).describe('The time ranges of the readings.'),
  readings: z.number(),
  rollups: z.number().describe('Only those that the readings cannot reproduce.'),
  bytes: z.number(),
});
export type HubDeletion = z.infer<typeof hubDeletionSchema>;
const deletionFilter = {
  site: name.optional(),
  since: z.string().max(64).optional().describe('A date, or an age such as 2d.'),
};

const change = { access: 'admin', console: true, isSelfAudited: true } as const;

export const HUB = {
  receive: operation('POST /uplink', "A site's encrypted data. The body authenticates the site.", { access: 'public' }),
  invite: operation('POST /hub/invitations', 'Create a one-use token with which a site connects to this hub.', {
    ...change,
    audit: 'hub.invite',
    body: z.strictObject({
      name,
      urls: z.array(hubUrlSchema).max(8).default([]).describe("Default: the addresses of the hub's nodes."),
      validMs: z
        .number()
        .positive()
        .max(90 * DAY_MS)
        .default(DAY_MS),
      replace: z.boolean().default(false).describe('Reuse a name, and revoke its present credential.'),
      quota: quota.default({}),
    }),
    response: z.object({
      name,
      token: z.string(),
      urls: z.array(z.string()),
      expiresMs: z.number(),
      warnings: z.array(z.string()),
    }),
  }),
  revoke: operation('POST /hub/sites/:name/revoke', "Revoke a site's credential or invitation. Its readings stay.", {
    ...change,
    audit: 'hub.revoke',
    response: hubMemberSchema,
  }),
  quota: operation('POST /hub/sites/:name/quota', "Change a site's quota.", {
    ...change,
    audit: 'hub.quota',
    body: quota,
    response: hubMemberSchema,
  }),
  deletions: operation('GET /hub/deletions', 'The deletions, renames and merges by sites in the last 30 days.', {
    access: 'admin',
    query: z.object(deletionFilter),
    response: z.object({ deletions: z.array(hubDeletionSchema) }),
  }),
  undo: operation('POST /hub/deletions/undo', "Undo one deletion at this hub, or all of a site's since a time.", {
    access: 'admin',
    isSelfAudited: true,
    audit: 'hub.undo',
    body: z.strictObject({ id: z.string().max(64).optional(), ...deletionFilter }),
    response: z.object({ undone: z.array(hubDeletionSchema.extend({ restored: z.number() })) }),
    timeoutMs: DAY_MS,
  }),
  connect: operation('POST /hub/uplink', 'Connect this site to a hub.', {
    ...change,
    audit: 'hub.connect',
    body: z.strictObject({ token: z.string().trim().max(4_096) }),
    response: uplink,
    timeoutMs: 120_000,
  }),
  disconnect: operation('DELETE /hub/uplink', 'Stop sending to the hub, and delete the credential.', {
    ...change,
    audit: 'hub.disconnect',
    response: uplink,
  }),
  uplink: operation('GET /hub/uplink', "The state of this node's connection to its hub.", {
    console: true,
    scope: 'refuse',
    response: uplink,
  }),
};

import { z } from 'zod';
import { scopeSchema } from '../auth/index.ts';
import { operation } from '../clients/gateway-client/index.ts';
import { recordSchema, revisionQuery } from '../protocol/records.ts';

const text = z.string().min(1).max(512);
/** From the most permissions to the fewest. */
export const SSO_ROLES = ['operator', 'staff', 'reader'] as const;
/** The console's redirect URI, below the public URL. */
export const SSO_CALLBACK_PATH = '/login/sso/callback';

const provider = z.object({
  issuer: z.url().max(512),
  clientId: text,
  clientSecret: text.optional(),
  name: z.string().min(1).max(40).describe('Shown on the login page.'),
  groupsClaim: text,
});
const rule = z.strictObject({ group: text, role: z.enum(SSO_ROLES), scope: scopeSchema.optional() });
export const ssoSettingsSchema = z.object({
  provider,
  groups: z.array(rule),
  pathGroups: z
    .array(text)
    .optional()
    .describe('The groups that also match with a leading slash, as Keycloak sends them.'),
});
export type SsoSettings = z.infer<typeof ssoSettingsSchema>;

const view = recordSchema(
  'SignOn',
  {
    ...ssoSettingsSchema.shape,
    provider: provider.omit({ clientSecret: true }).extend({ hasClientSecret: z.boolean().optional() }).optional(),
  },
  { redirectUri: z.string().optional() },
);
export type SsoView = z.infer<typeof view>;

const login = z.object({
  atMs: z.number(),
  name: z.string().optional().describe('Missing if the provider identified nobody.'),
  groups: z.array(z.string()).optional().describe('The first 200 received.'),
  groupCount: z.number().optional(),
  result: z.string(),
});
export type SsoLogin = z.infer<typeof login>;

const change = { access: 'admin', isSelfAudited: true, query: revisionQuery, response: view } as const;
const step = { access: 'reader', console: true, scope: 'refuse' } as const;
const attempt = z.strictObject({ verifier: text.describe("The PKCE verifier, from the browser's cookie.") });

export const SSO = {
  show: operation('GET /sso', 'The OpenID Connect provider and its groups.', { access: 'operator', response: view }),
  logins: operation(
    'GET /sso/logins',
    "This gateway's recent logins with their groups, and the provider's last error.",
    {
      access: 'operator',
      console: true,
      response: z.array(login),
    },
  ),
  set: operation('POST /sso', 'Check and set the provider.', {
    ...change,
    audit: 'sso.set',
    body: provider.extend(ssoSettingsSchema.omit({ provider: true }).partial().shape),
  }),
  remove: operation('DELETE /sso', 'Remove the provider and its users.', { ...change, audit: 'sso.remove' }),
  allow: operation('POST /sso/allow', 'Give a group a role and scope.', {
    ...change,
    audit: 'sso.allow',
    body: rule.extend({ role: rule.shape.role.default('reader') }),
  }),
  disallow: operation('POST /sso/disallow', "End a group's access.", {
    ...change,
    audit: 'sso.disallow',
    body: rule.pick({ group: true }),
  }),
  readmit: operation('POST /sso/readmit', 'Let a removed user log in again.', {
    ...change,
    audit: 'sso.readmit',
    body: z.strictObject({ username: text }),
  }),
  button: operation('GET /sso/button', "The provider's name, for the login page.", {
    ...step,
    response: z.object({ name: z.string().optional() }),
  }),
  begin: operation('POST /sso/begin', 'The URL that starts a login. Only for the console itself.', {
    ...step,
    body: attempt.extend({ omitsGroupsScope: z.boolean().optional() }),
    response: z.object({ url: z.string() }),
  }),
  finish: operation('POST /sso/finish', "Redeem the provider's response. Only for the console itself.", {
    ...step,
    audit: 'sso.login',
    isSelfAudited: true,
    body: attempt.extend({ search: z.string() }),
    response: z.object({ username: z.string(), updatedMs: z.number() }),
  }),
};

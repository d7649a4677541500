import { z } from 'zod';
import { grantsSchema, parseMosquittoHash, scopeSchema, sessionListSchema, userAclSchema } from '../auth/index.ts';
import { operation } from '../clients/gateway-client/index.ts';
import { ACL_BYTES_MAX, ACL_CHANGE, dryRunQuery } from './accounts.ts';

const username = z.string().max(64);
const password = z.string().max(256);
const access = { role: z.enum(['operator', 'staff', 'reader']), scope: scopeSchema.optional() };
/** A new user has the least access, unless the request gives more. */
const newAccess = { ...access, role: access.role.default('reader') };
const anyRole = z.enum([...access.role.options, 'client']);
const chosen = password.optional().describe('Default: a generated one. Not through the console.');
const bridge = z
  .boolean()
  .optional()
  .describe("Whether another broker's bridge uses the login. Not through the console.");
const userSchema = z.object({
  ...access,
  username: z.string(),
  role: anyRole,
  prefixes: z.array(z.string()).readonly().optional().describe('Set if the user is confined to these prefixes.'),
  isSso: z.boolean().optional(),
  invitedUntilMs: z.number().optional().describe('Set until the invitation is accepted.'),
});
export type ListedUser = z.infer<typeof userSchema>;

const written = z.object({
  updatedMs: z.number(),
  missed: z.array(z.string()).describe("Nodes whose commands still have a built-in user's old password."),
});
const issued = written.extend({ password, role: anyRole });
const manage = { console: true, access: 'admin', isSelfAudited: true, timeoutMs: 120_000 } as const;
const byConsole = { console: true, access: 'reader', scope: 'refuse' } as const;

export const USERS = {
  list: operation('GET /users', 'List users and open invitations.', {
    console: true,
    access: 'admin',
    query: z.object({ invited: z.stringbool().optional().describe('`false` omits invitations, and needs no quorum.') }),
    response: z.array(userSchema),
  }),
  add: operation('POST /users', 'Add a user.', {
    ...manage,
    audit: 'user.add',
    bodyLimit: ACL_BYTES_MAX,
    body: z.strictObject({
      username,
      role: anyRole.optional().describe('Default: `reader`, or `client` if `acl` lets the user subscribe.'),
      scope: access.scope,
      password: chosen,
      acl: userAclSchema.optional().describe('Further topics, and prefixes. Not through the console.'),
      bridge,
    }),
    response: issued,
  }),
  set: operation('POST /users/:username', "Replace a user's role and scope.", {
    ...manage,
    audit: 'user.set',
    body: z.strictObject({
      role: anyRole.optional().describe('Default: the present one.'),
      scope: access.scope,
      keepScope: z.boolean().optional().describe('Without `scope`, keep the present one instead of removing it.'),
      bridge,
    }),
    response: userSchema.pick({ username: true, role: true, scope: true }),
  }),
  acl: operation('POST /users/:username/acl', "Change a user's ACL, and return it.", {
    ...ACL_CHANGE,
    audit: 'user.acl',
    body: ACL_CHANGE.body.extend({ prefixes: userAclSchema.shape.prefixes }),
    response: ACL_CHANGE.response.extend({ acl: userAclSchema }),
  }),
  reset: operation('POST /users/:username/password', "Replace a user's password.", {
    ...manage,
    audit: 'user.passwd',
    body: z.strictObject({ password: chosen }),
    response: issued,
  }),
  remove: operation('DELETE /users/:username', 'Remove a user.', {
    ...manage,
    audit: 'user.remove',
    query: dryRunQuery,
    response: z.object({ role: anyRole }),
  }),
  import: operation(
    'POST /user-imports',
    "Add or update users with Mosquitto's password hashes, with the role `client`.",
    {
      access: 'admin',
      audit: 'user.import',
      isSelfAudited: true,
      bodyLimit: 16 * ACL_BYTES_MAX,
      timeoutMs: 280_000,
      body: z.strictObject({
        users: z.array(
          z.strictObject({
            username: z.string().regex(/^\P{Cc}{1,256}$/u),
            passwordHash: z.string().refine(parseMosquittoHash, "must be a hash in Mosquitto's format"),
            acl: grantsSchema
              .optional()
              .describe('Default: that of an earlier import, or every topic except control topics.'),
          }),
        ),
        skipExisting: z.boolean().default(false).describe('Skip names that are in use, instead of failing.'),
        dryRun: z.boolean().default(false),
      }),
      response: z.object({
        users: z.array(z.object({ username: z.string(), role: anyRole, acl: grantsSchema })),
        skipped: z.array(z.string()),
      }),
    },
  ),
  invite: operation('POST /invitations', "Invite a user. Only this response has the link's path on the console.", {
    ...manage,
    audit: 'user.invite',
    body: z.strictObject({ username, ...newAccess }),
    response: z.object({ path: z.string(), expiresMs: z.number() }),
  }),
  withdraw: operation('DELETE /invitations/:username', 'Withdraw an invitation.', {
    ...manage,
    audit: 'user.uninvite',
  }),
  accept: operation('POST /account', 'Accept an invitation. Only the console may call it.', {
    ...byConsole,
    isSelfAudited: true,
    isLocalOnly: true,
    audit: 'user.accept',
    body: z.strictObject({ username, code: password, password }),
    response: written,
  }),
  changePassword: operation('POST /account/password', "Change the caller's password.", {
    ...manage,
    access: 'reader',
    scope: 'open',
    isLocalOnly: true,
    audit: 'user.passwd',
    body: z.strictObject({ current: password, password }),
    response: written,
  }),
  addOwn: operation('POST /account/own', 'Add an operator with a chosen password.', {
    ...manage,
    access: 'operator',
    isLocalOnly: true,
    audit: 'user.add',
    body: z.strictObject({
      username,
      password,
      current: password.optional().describe('From the login link: the password of `operator`.'),
    }),
    response: written,
  }),
  recoveryCode: operation('GET /account/recovery-code', "When the caller's recovery code was made, if it is valid.", {
    console: true,
    access: 'operator',
    response: z.object({ createdMs: z.number().optional() }),
  }),
  newRecoveryCode: operation('POST /account/recovery-code', "Replace the caller's recovery code.", {
    ...manage,
    audit: 'user.recovery-code',
    body: z.strictObject({ password: password.optional().describe('Required from the console.') }),
    response: z.object({ username, code: z.string() }),
  }),
  recover: operation('POST /account/recover', 'Set a password with a recovery code. Only the console may call it.', {
    ...byConsole,
    isSelfAudited: true,
    isLocalOnly: true,
    audit: 'user.recover',
    body: z.strictObject({ code: password, password }),
    response: written.extend({ username }),
  }),
  mergeSessions: operation('POST /account/sessions', "Merge a user's console sessions. Only the console may call it.", {
    ...byConsole,
    body: z.strictObject({
      username: z.string(),
      sessions: sessionListSchema,
      isLocal: z.boolean().describe("Only read this gateway's copy, without a quorum."),
    }),
    response: sessionListSchema,
  }),
};

import { z } from 'zod';
import { scopeSchema, sessionListSchema } from '../auth/index.ts';
import { operation } from '../gateway-client/index.ts';

const username = z.string().max(64);
const password = z.string().max(256);
const access = { role: z.enum(['operator', 'staff', 'reader']), scope: scopeSchema.optional() };
/** A new user has the least access, unless the request gives more. */
const newAccess = { ...access, role: access.role.default('reader') };
const userSchema = z.object({
  ...access,
  username: z.string(),
  role: z.enum([...access.role.options, 'client']),
  isSso: z.boolean().optional(),
  invitedUntilMs: z.number().optional().describe('Set until the invitation is accepted.'),
});
export type ListedUser = z.infer<typeof userSchema>;

const written = z.object({
  updatedMs: z.number(),
  missed: z.array(z.string()).describe("Nodes whose commands still have a built-in user's old password."),
});
const manage = { console: true, access: 'admin', isSelfAudited: true } as const;
const byConsole = { console: true, access: 'reader', scope: 'refuse' } as const;

export const USERS = {
  list: operation('GET /users', 'List users and open invitations.', {
    console: true,
    access: 'admin',
    response: z.array(userSchema),
  }),
  add: operation('POST /users', 'Add a user with a generated password.', {
    ...manage,
    audit: 'user.add',
    body: z.strictObject({ username, ...newAccess }),
    response: written.extend({ password }),
  }),
  set: operation('POST /users/:username', "Replace a user's role and scope.", {
    ...manage,
    audit: 'user.set',
    body: z.strictObject(access),
  }),
  reset: operation('POST /users/:username/password', "Replace a user's password with a generated one.", {
    ...manage,
    audit: 'user.passwd',
    response: written.extend({ password }),
  }),
  remove: operation('DELETE /users/:username', 'Remove a user.', { ...manage, audit: 'user.remove' }),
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

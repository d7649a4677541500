import { createHmac } from 'node:crypto';
import { z } from 'zod';
import { tryParseJson } from '../base/bytes/index.ts';
import type { KeySource } from './credentials.ts';
import { derivedPassword, equalSecrets } from './passwords.ts';
import { scopeSchema } from './scope.ts';

/*
 * The console logs in to a gateway with its own read-only account, and names the user that it acts for in a header. The header
 * is signed with the console's session key, which no other process is sent, so the console's password alone changes nothing.
 */
export const DELEGATION_HEADER = 'lattice-on-behalf-of';

/** The user behind the console's login link: an operator without an account. */
export const LOGIN_LINK_USER = 'login link';

const delegationSchema = z.object({
  username: z.string(),
  /** The user's role according to the console. A gateway grants the lower of this and the role in its own directory. */
  role: z.enum(['operator', 'staff', 'reader']),
  scope: scopeSchema.optional(),
  /** Whether the browser is on the console's machine, for `admin.localOnly`. */
  isLocal: z.boolean(),
});
export type Delegation = z.infer<typeof delegationSchema>;

/** A header is valid for one method and URL (path and query). */
export interface DelegatedRequest {
  method: string;
  url: string;
}

export function signDelegation(keys: KeySource, delegation: Delegation, request: DelegatedRequest): string {
  const body = Buffer.from(JSON.stringify(delegation)).toString('base64url');
  return `${body}.${macOf(keys, body, request)}`;
}

/** Undefined unless signDelegation made the header for this request. */
export function verifyDelegation(keys: KeySource, header: string, request: DelegatedRequest): Delegation | undefined {
  const [body = '', mac = ''] = header.split('.');
  if (!equalSecrets(mac, macOf(keys, body, request))) return undefined;
  return tryParseJson(Buffer.from(body, 'base64url'), delegationSchema);
}

function macOf({ credentials, siteKey }: KeySource, body: string, { method, url }: DelegatedRequest): string {
  // Fall back to an empty key if there is no session key; gateways then reject the signature.
  const key =
    siteKey === undefined ? (credentials?.sessionKey ?? '') : derivedPassword(siteKey, 'console', 'session-key');
  return createHmac('sha256', key).update(`lattice delegation\n${method} ${url}\n${body}`).digest('base64url');
}

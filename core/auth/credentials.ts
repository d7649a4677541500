import { createHash } from 'node:crypto';
import { z } from 'zod';
import { accountKeyOf } from './account-record.ts';
import type { Identity } from './accounts.ts';
import { derivedPassword } from './passwords.ts';
import { withVersion } from './process-login.ts';
import { allSiteKeys, type PreviousSiteKey, previousSiteKeysSchema, type SiteKeyRing } from './site-keys.ts';

/** Held by a store or the console instead of the site key. It cannot derive other passwords or sign account records. */
const credentialsSchema = z.strictObject({
  username: z.string().min(1).describe("The process's own login."),
  password: z.string().min(1).describe('Its password.'),
  accountKeys: z
    .array(z.string().regex(/^[\w-]{43}\.[0-9a-f]{64}$/, 'must be a key from `lattice key derive`'))
    .min(1)
    .describe('Keys that decrypt and verify account records, the current one first.'),
  verifiers: z.array(z.string()).default([]).describe('Hashes of the machine logins that it accepts.'),
  sessionKey: z
    .string()
    .min(16)
    .optional()
    .describe("Signs the console's session cookies, and its requests for users."),
});
export type Credentials = z.output<typeof credentialsSchema>;

/** The keys in a process's configuration; at least one is set. */
export interface KeySource {
  siteKey?: string | undefined;
  previousSiteKeys?: PreviousSiteKey[] | undefined;
  credentials?: Credentials | undefined;
}

/** For the configuration of a process that does not need the site key. Refine it with hasKeys. */
export const keySourceShape = {
  credentials: credentialsSchema.optional().describe('The output of `lattice key derive`; replaces `siteKey`.'),
  siteKey: z.string().min(16).optional().describe('Site secret. Prefer `credentials`, which grant far less.'),
  previousSiteKeys: previousSiteKeysSchema,
};
export const KEYS_REQUIRED = {
  path: ['credentials'],
  message: 'credentials (see `lattice key derive`) or siteKey is required',
};
export function hasKeys({ siteKey, credentials }: KeySource): boolean {
  return siteKey !== undefined || credentials !== undefined;
}

const VERIFIED_ROLES = ['store', 'gateway', 'console'] as const;
type VerifiedRole = (typeof VERIFIED_ROLES)[number];

export function consoleCredentials(keys: SiteKeyRing): Credentials {
  const { siteKey } = keys;
  return {
    ...loginOf(siteKey, 'console', 'console'),
    accountKeys: accountKeysOf(keys),
    verifiers: [verifierOf(siteKey, 'console', 'console')],
    sessionKey: derivedPassword(siteKey, 'console', 'session-key'),
  };
}

/** Derives a store's credentials. `writers` names the gateways, and the stores that it replicates with. */
export function storeCredentials(keys: SiteKeyRing, name: string, writers: readonly string[]): Credentials {
  const { siteKey } = keys;
  // Also accept each writer's gateway password, which a process configured by hand with the site key logs in with.
  const ofWriters = writers.flatMap((each) => [
    verifierOf(siteKey, 'store', each),
    verifierOf(siteKey, 'gateway', each),
  ]);
  return {
    ...loginOf(siteKey, 'store', name),
    accountKeys: accountKeysOf(keys),
    verifiers: [verifierOf(siteKey, 'console', 'console'), ...ofWriters],
  };
}

/** The login in the process's credentials, or else the one derived from the site key for `role` and `name`. */
export function ownLogin(keys: KeySource, role: VerifiedRole, name: string): { username: string; password: string } {
  const { username, password } = keys.credentials ?? loginOf(keys.siteKey as string, role, name);
  return { username, password: withVersion(password) };
}

/** The keys that decrypt account records, the current one first. */
export function accountKeysOf({ siteKey, previousSiteKeys, credentials }: KeySource): string[] {
  return credentials?.accountKeys ?? allSiteKeys({ siteKey: siteKey as string, previousSiteKeys }).map(accountKeyOf);
}

/** Identifies a machine login by its hash in `verifiers`. A fast hash is enough, because a derived password has 192 bits. */
export function verifiedMachine({ verifiers }: Credentials, username: string, password: string): Identity | undefined {
  const role = VERIFIED_ROLES.find((each) => verifiers.includes(hashOf(each, username, password)));
  return role && { username, role };
}

function loginOf(siteKey: string, role: VerifiedRole, username: string): { username: string; password: string } {
  return { username, password: derivedPassword(siteKey, role, username) };
}

function verifierOf(siteKey: string, role: VerifiedRole, username: string): string {
  return hashOf(role, username, derivedPassword(siteKey, role, username));
}

function hashOf(role: VerifiedRole, username: string, password: string): string {
  return createHash('sha256')
    .update(JSON.stringify([role, username, password]))
    .digest('base64url');
}

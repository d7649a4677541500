import { hash } from 'node:crypto';
import { z } from 'zod';
import { hasKeylessTokenEnded } from '../../migrations/tokens.ts';
import type { AccountDirectory } from './account-directory.ts';
import { LOGIN_LINK_USER } from './delegation.ts';
import { keyIdOf, type SiteKeyRing } from './site-keys.ts';

/*
 * Join tokens, install lines, invitations and links share one rule: an unused one is void once its issuer's login has changed or the site
 * key has been replaced. Each stores both as it found them, and is compared on use, so voiding needs no write, quorum or clock.
 */

/** A new token has all fields. For those that lack some, see migrations/tokens.ts. */
export const issuerSchema = z.object({
  by: z.string().optional(),
  /** When the issuer's account had last changed. */
  byMs: z.number().optional(),
  /** A digest of the issuer's login. Without it, any change of the account voids the token. */
  loginId: z.string().optional(),
  keyId: z.string().optional(),
});
export type Issuer = z.output<typeof issuerSchema>;

/** The site's keys and accounts, as one process knows them. */
export interface Authority {
  keys: SiteKeyRing;
  directory: AccountDirectory;
}

/** The login link has no account, and stands for the user `operator`. */
const accountOf = (user: string): string => (user === LOGIN_LINK_USER ? 'operator' : user);

const demotionsIn = (revocations: string[] = []): string[] => revocations.filter((id) => id.includes(' access '));

/** Changes for good with a new password, a lower role or a removal, but not when a single sign-on or a merge rewrites the record. */
function loginIdOf(account: string, { users, records }: AccountDirectory): string {
  const { revocations, removedMs } = records.get(account) ?? {};
  return tokenIdOf(JSON.stringify([users.get(account)?.passwordHash, demotionsIn(revocations), removedMs]));
}

export function issuerOf(by: string, { keys, directory }: Authority): Issuer & { by: string; byMs: number } {
  const account = accountOf(by);
  return {
    by,
    byMs: directory.updatedMs(account),
    loginId: loginIdOf(account, directory),
    keyId: keyIdOf(keys.siteKey),
  };
}

/** `issuedMs` counts only for a token that names no site key. */
export function isVoid(
  { by, byMs = 0, loginId, keyId }: Issuer,
  issuedMs: number,
  { keys, directory }: Authority,
): boolean {
  const hasEnded = keyId ? keyId !== keyIdOf(keys.siteKey) : hasKeylessTokenEnded(by, issuedMs, { keys, directory });
  if (hasEnded || !directory.isComplete) return true;
  // A token that names a key but no issuer is damaged.
  if (by === undefined) return Boolean(keyId);
  const isOperator = by === LOGIN_LINK_USER || directory.users.get(by)?.role === 'operator';
  const account = accountOf(by);
  return !isOperator || (directory.updatedMs(account) > byMs && loginIdOf(account, directory) !== loginId);
}

/** Whether the issuer of something in lasting use has been removed or demoted since. A new password does not count. */
export function hasIssuerLeft(by: string, issuedMs: number, { directory }: Authority): boolean {
  const record = directory.records.get(by);
  if (record === undefined) return !directory.isComplete;
  const endsMs = [record.removedMs ?? 0, ...demotionsIn(record.revocations).map((id) => Number.parseInt(id, 10))];
  return record.isRemoved || record.role !== 'operator' || Math.max(...endsMs) > issuedMs;
}

/** The public name of a token, from the hash under which it is stored. */
export const tokenIdOf = (storedHash: string): string => hash('sha256', storedHash).slice(0, 12);

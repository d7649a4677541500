import { hkdfSync } from 'node:crypto';
import { type SigningKey, signingKeyOfSeed } from '../../../core/auth/index.ts';
import { LatticeError } from '../../../core/errors/index.ts';
import { type AuditLogOptions, addAuditAuthor, beginAuditLog } from './append.ts';
import { authorKey, revokedKey } from './keys.ts';

/** In whose name a ledger begins, and authors are introduced. */
const ROOT_AUTHOR = 'site';
const SEED_BYTES = 32;

/**
 * The root key of a site's ledger, made of the site key: who holds that runs the site, and may say who its gateways and
 * operators are. What each of them does is signed by a key of their own.
 */
export function siteRootKey(siteKey: string): SigningKey {
  return signingKeyOfSeed(Buffer.from(hkdfSync('sha256', siteKey, '', 'lattice ledger root', SEED_BYTES)));
}

/**
 * Begins the ledger if need be, and introduces the author, unless both is done. Rejects with AUTHOR_REVOKED, with COORDINATION_REJECTED
 * for a name that is the root's, and as the group and the ledger do.
 */
export async function enrolAuthor(
  { group, clock }: Pick<AuditLogOptions, 'group' | 'clock'>,
  siteKey: string,
  { name, key }: { name: string; key: Pick<SigningKey, 'publicKey'> },
): Promise<void> {
  // First: the key may have been revoked under another name.
  if ((await group.get(revokedKey(key.publicKey))) !== undefined) {
    throw new LatticeError('AUTHOR_REVOKED', `The audit log key of ${name} is revoked.`);
  }
  const known = await group.get(authorKey(name));
  if (known?.value === key.publicKey) return;
  const options: AuditLogOptions = { group, clock, author: { name: ROOT_AUTHOR, key: siteRootKey(siteKey) } };
  if (name === options.author.name) {
    // Its key would take the place of the root's, and nobody could be introduced after that.
    throw new LatticeError('COORDINATION_REJECTED', `The name ${name} is reserved for the audit log root.`);
  }
  await beginAuditLog(options);
  await addAuditAuthor(options, name, key.publicKey);
}

import type { Logger } from 'pino';
import { type SigningKey, type SiteKeyRing, siteRootKey } from '../../../core/auth/index.ts';
import { codeOf, LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import { type Clock, delay } from '../../../core/base/time/index.ts';
import { type AuditLogOptions, addAuditAuthor, auditedTransaction, beginAuditLog } from './append.ts';
import type { AuditAuthor } from './chain.ts';
import { authorKey, CONFIRMED_ROOT_KEY, revokedKey } from './keys.ts';

/** The author that initialises the log and enrols other authors. */
export const ROOT_AUTHOR = 'site';
const RETRY_MS = 1_000;

/**
 * Initialises the log and enrols the author, skipping whichever is already done. Rejects with AUTHOR_REVOKED, with
 * COORDINATION_REJECTED for the root's name, or with the errors of an append.
 */
export async function enrolAuthor(
  { group, clock }: Pick<AuditLogOptions, 'group' | 'clock'>,
  siteKey: string,
  { name, key }: { name: string; key: Pick<SigningKey, 'publicKey'> },
): Promise<void> {
  // Check this first: the key may have been revoked under another name.
  if ((await group.get(revokedKey(key.publicKey))) !== undefined) {
    throw new LatticeError('AUTHOR_REVOKED', `The audit log key of ${name} is revoked.`);
  }
  const known = await group.get(authorKey(name));
  if (known?.value === key.publicKey) return;
  const options: AuditLogOptions = { group, clock, author: { name: ROOT_AUTHOR, key: siteRootKey(siteKey) } };
  if (name === options.author.name) {
    // Refuse the root's name: enrolling it would overwrite the root key, after which no author could be enrolled.
    throw new LatticeError('COORDINATION_REJECTED', `The name ${name} is reserved for the audit log root.`);
  }
  if ((await group.get(authorKey(ROOT_AUTHOR)))?.value !== options.author.key.publicKey) await beginAuditLog(options);
  await addAuditAuthor(options, name, key.publicKey);
}

/** Returns the author with an `enrol` function, which adds it to the audit log using the root key derived from the site key. */
export function selfEnrolling(
  log: Omit<AuditLogOptions, 'author'>,
  keys: SiteKeyRing,
  author: AuditAuthor,
): AuditAuthor {
  let inFlight: Promise<void> | undefined;
  const enrol = (): Promise<void> => {
    // Concurrent appends share one attempt, or each would write an enrolment entry.
    inFlight ??= replaceAuditRoot(log, keys)
      .then(() => enrolAuthor(log, keys.siteKey, author))
      .finally(() => (inFlight = undefined));
    return inFlight;
  };
  return { ...author, enrol };
}

/**
 * Enrols an author in the audit log, retrying until it succeeds or the signal aborts. Appends need not wait for this. Enrolment also
 * replaces the log's root signing key after a site key rotation, which must happen even if nothing is ever appended.
 */
export async function enrolInBackground(
  { author, clock, log }: { author: AuditAuthor; clock: Clock; log: Logger },
  signal: AbortSignal,
): Promise<void> {
  while (!signal.aborted) {
    try {
      return await author.enrol?.();
    } catch (error) {
      const code = codeOf(error);
      const level = code === 'COORDINATION_UNAVAILABLE' || code === 'COORDINATION_TIMEOUT' ? 'debug' : 'warn';
      log[level]({ code, reason: messageOf(error) }, 'gateway not yet enrolled as an audit log author');
      await delay(clock, RETRY_MS, signal);
    }
  }
}

/**
 * After a site key rotation, the previous root enrols the new one and can then sign nothing more. The new root also signs an
 * entry, which vouches for the chain before it, so the log verifies with either key. Idempotent; rejects with the coordinator's
 * errors.
 */
export async function replaceAuditRoot(
  { group, clock }: Pick<AuditLogOptions, 'group' | 'clock'>,
  { siteKey, previousSiteKeys = [] }: SiteKeyRing,
): Promise<void> {
  if (previousSiteKeys.length === 0) return;
  const as = (key: SigningKey): AuditLogOptions => ({ group, clock, author: { name: ROOT_AUTHOR, key } });
  const root = siteRootKey(siteKey);
  const { publicKey } = root;
  const standing = (await group.get(authorKey(ROOT_AUTHOR)))?.value;
  if (standing !== publicKey) {
    const previous = previousSiteKeys
      .map((each) => siteRootKey(each.siteKey))
      .find((key) => key.publicKey === standing);
    if (previous === undefined) return;
    await addAuditAuthor(as(previous), ROOT_AUTHOR, publicKey).catch(async (error: unknown) => {
      // Ignore the error if another gateway has already enrolled the new root key.
      if ((await group.get(authorKey(ROOT_AUTHOR)))?.value !== publicKey) throw error;
    });
  }
  const confirmed = await group.get(CONFIRMED_ROOT_KEY);
  if (confirmed?.value === publicKey) return;
  await auditedTransaction(
    as(root),
    { act: 'ledger.root.confirm', details: { publicKey } },
    {
      compare: [{ key: CONFIRMED_ROOT_KEY, target: 'version', op: '=', value: confirmed?.version ?? 0 }],
      operations: [{ op: 'put', key: CONFIRMED_ROOT_KEY, value: publicKey }],
    },
  );
}

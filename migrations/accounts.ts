import { hash } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import { z } from 'zod';

/*
 * Account records of versions 1 and 2 (releases up to 0.7.0). They are never rewritten in bulk, because an offline node or a backup can
 * bring one back at any time.
 */

const limitedSchema = z.strictObject({
  role: z.enum(['staff', 'reader']),
  scope: z.unknown().optional(),
  passwordHash: z.string().optional(),
});

/**
 * Releases 0.4.0 to 0.7.0 stored staff and scoped users as a `client` without a password, with the real login in `limited`. If that
 * field is invalid, the record stays such a client: nobody can log in, and it still replaces the account's earlier records.
 */
export function migrateAccount(json: unknown, recordSchema: z.ZodType): unknown {
  const { limited, ...record } = Object(json);
  const isDisguised = limited !== undefined && record.role === 'client' && record.passwordHash === undefined;
  const login = isDisguised ? limitedSchema.safeParse(limited).data : undefined;
  const plain = login && { ...record, ...login };
  return plain && recordSchema.safeParse(plain).success ? plain : json;
}

/*
 * Releases up to 0.6.0 wrote no `revocations`. What such an untracked record means depends on the account's configured password and on
 * its other records, so the functions below convert it where it meets those. The account's next change is tracked.
 */

interface StoredAccount {
  role: string;
  passwordHash?: string | undefined;
  acl?: { publish: string[]; subscribe: string[]; deny: string[] } | undefined;
  isRemoved: boolean;
  removedMs?: number | undefined;
  removedIssue?: number | undefined;
  revocations?: string[] | undefined;
  updatedMs: number;
}

/**
 * Release 0.6.0 ignored a built-in user's record unless it was later than the configured password. The grants of such a record must not
 * return with an upgrade; its denies may.
 */
export function withoutIgnoredGrants<T extends StoredAccount>(record: T, configuredMs: number): T {
  const isIgnored = record.revocations === undefined && record.updatedMs <= configuredMs;
  return isIgnored && record.acl ? { ...record, acl: { publish: [], subscribe: [], deny: record.acl.deny } } : record;
}

/** Whether the record must be written again before a later password is configured, or `withoutIgnoredGrants` would take its grants. */
export function hasUntrackedGrants({ acl, revocations }: StoredAccount): boolean {
  return acl !== undefined && revocations === undefined;
}

/**
 * Merges two records of which at least one is untracked. Release 0.6.0 dropped a built-in user's history when it edited that user, so
 * this makes up for that before it calls today's `combine`.
 */
export function mergeUntracked<T extends StoredAccount>(kept: T, incoming: T, combine: (earlier: T, later: T) => T): T {
  const [earlier, later] = incoming.updatedMs > kept.updatedMs ? [kept, incoming] : [incoming, kept];
  // The later record may have lost its `removedMs`, so a live user's says nothing against it.
  const isLiveUser = !earlier.isRemoved && earlier.role !== 'device';
  const isSameLife = isLiveUser && !earlier.revocations && !later.removedMs && !later.removedIssue;
  // It may have lost its ids too. Its password stands unless an id names it as replaced.
  const passwordIds = earlier.revocations?.filter((id) => id.includes(' password ')) ?? [];
  const digest = hash('sha256', JSON.stringify([later.passwordHash]), 'base64url').slice(0, 8);
  const seen = passwordIds.some((id) => id.endsWith(digest)) ? [] : passwordIds;
  const merged = combine(isSameLife ? { ...earlier, removedMs: undefined, removedIssue: undefined } : earlier, {
    ...later,
    revocations: later.revocations ?? seen,
  });
  // Ids alone make no new version, which would end the account's invitations and tokens, and count as later than its configured password.
  if (isDeepStrictEqual(asStored({ ...merged, revocations: later.revocations && merged.revocations }), asStored(later)))
    return later;
  const revocations = merged.revocations?.length ? merged.revocations : later.revocations && [];
  return asStored({ ...merged, revocations, updatedMs: later.updatedMs + 1 });
}

/** Drops undefined fields. */
const asStored = <T>(value: T): T => JSON.parse(JSON.stringify(value));

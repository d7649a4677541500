import { hash } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import { mergeUntracked } from '../../migrations/accounts.ts';
import type { AccountRecord } from './account-record.ts';
import { GRANT_FILTERS_MAX, NO_GRANTS } from './grants.ts';
import type { UserAcl } from './prefixes.ts';
import type { Scope } from './scope.ts';

/*
 * Of two records of one account the later wins, but it cannot undo a revocation that its author had not seen.
 *
 * Removals and device rotations are recognized by their counters. Any other change that takes something away adds an id,
 * `TIME PART DIGEST`, to the record's `revocations`. Each part then comes from the record that has all ids of that part; if neither has,
 * the account gets what both allow. The result is a new version, 1 ms after the later one.
 */
type Part = 'password' | 'access' | 'acl';
type Access = Pick<AccountRecord, 'role' | 'scope'>;

const REVOCATIONS_MAX = 100;
const RISING_ROLES: AccountRecord['role'][] = ['client', 'reader', 'staff', 'operator'];

/** Returns `record` with the ids of `before`, and one for each part that it takes something from. */
export function withRevocations(before: AccountRecord | undefined, record: AccountRecord): AccountRecord {
  if (record.isRemoved) return { ...record, revocations: [] };
  const ids = [...(before?.revocations ?? [])];
  const note = (part: Part, value: unknown): number => ids.push(revocationId(record.updatedMs, part, value));
  const [oldHash, oldAccess, oldAcl] = [before?.passwordHash, before && accessOf(before), aclOf(before)];
  const [access, acl] = [accessOf(record), aclOf(record)];
  if (record.passwordHash !== oldHash) note('password', oldHash);
  if (access.role !== 'device' && !(oldAccess && isSame(commonAccess(oldAccess, access), oldAccess)))
    note('access', access);
  if (!isSame(commonAcl(oldAcl, acl), oldAcl)) note('acl', acl);
  return { ...record, revocations: latest(ids) };
}

/** `value` separates changes of the same millisecond. For a password it is the hash that was replaced. */
export function revocationId(atMs: number, part: Part, value: unknown): string {
  return `${String(atMs).padStart(14, '0')} ${part} ${digestOf(value)}`;
}

/** Returns the later record itself if it respects the other's revocations, and otherwise a new version that does. */
export function mergeRecords(kept: AccountRecord, incoming: AccountRecord): AccountRecord {
  if (!kept.revocations || !incoming.revocations) return mergeUntracked(kept, incoming, combine);
  // Two nodes can make different versions with one `updatedMs`, since a merge adds 1 to it. Their text then decides.
  const isTie = incoming.updatedMs === kept.updatedMs && !isSame(incoming, kept);
  const isLater = isTie ? JSON.stringify(incoming) > JSON.stringify(kept) : incoming.updatedMs > kept.updatedMs;
  const [earlier, later] = isLater ? [kept, incoming] : [incoming, kept];
  const merged = combine(earlier, later);
  return !isTie && isSame(merged, later) ? later : asStored({ ...merged, updatedMs: later.updatedMs + 1 });
}

function combine(earlier: AccountRecord, later: AccountRecord): AccountRecord {
  const order = compareLives(earlier, later);
  const [winner, loser] = order > 0 ? [earlier, later] : [later, earlier];
  const merged = order === 0 && !later.isRemoved ? mergeParts(earlier, later) : { ...winner };
  // A removal also revokes a password that was issued without knowledge of it.
  const isOutlived = order !== 0 && loser.role === 'device' && !loser.isRemoved && loser.issue !== undefined;
  const issuedSince = Math.max(loser.issuedSince ?? 0, isOutlived ? (loser.issue as number) + 1 : 0);
  if (issuedSince > (merged.issuedSince ?? 0))
    Object.assign(merged, { issuedSince, issue: Math.max(issuedSince, merged.issue ?? 0) });
  return merged;
}

/** Whether a write took effect, although a broker has merged it with another record into `kept`. */
export function tookEffect(written: AccountRecord, kept: AccountRecord): boolean {
  if (written.isRemoved) return kept.isRemoved && removalsOf(written) > 0;
  const isOwn = (id: string): boolean => Number.parseInt(id, 10) === written.updatedMs;
  if (!written.revocations?.some(isOwn))
    return isSame({ ...written, updatedMs: kept.updatedMs, revocations: kept.revocations }, kept);
  return removalsOf(kept) === removalsOf(written) && kept.passwordHash === written.passwordHash;
}

/** Grows with each removal of the name, as a user or as a device. */
function removalsOf({ removedMs = 0, removedIssue = 0 }: AccountRecord): number {
  return removedMs + removedIssue * 1_000;
}

/** Positive if `earlier` knows of a later removal, or has added the name again after the same one; negative for the reverse. */
function compareLives(earlier: AccountRecord, later: AccountRecord): number {
  const removals = removalsOf(earlier) - removalsOf(later);
  return removals || (removalsOf(later) && Number(later.isRemoved) - Number(earlier.isRemoved));
}

function mergeParts(earlier: AccountRecord, later: AccountRecord): AccountRecord {
  const revocations = latest([...(earlier.revocations ?? []), ...(later.revocations ?? [])]);
  const idsOf = (part: Part): string[] => revocations.filter((id) => id.includes(` ${part} `));
  const knowing = (ids: string[]): AccountRecord | undefined =>
    [later, earlier].find((record) => ids.every((id) => record.revocations?.includes(id)));
  const [ofAcl, ofAccess] = [knowing(idsOf('acl')), knowing(idsOf('access'))];
  const acl = ofAcl ? ofAcl.acl : commonAcl(aclOf(later), aclOf(earlier));
  const merged = { ...later, acl, revocations };
  if (later.role === 'device' || earlier.role === 'device') {
    const { issue, certificate, certificateExpiry } = (earlier.issue ?? 0) > (later.issue ?? 0) ? earlier : later;
    return { ...merged, issue, certificate, certificateExpiry };
  }
  const { passwordHash } = knowing(idsOf('password').slice(-1)) ?? later;
  const { role, scope } = ofAccess ?? commonAccess(later, earlier);
  const changed = { ...merged, role, scope, passwordHash };
  // The groups of a single sign-on user go with the access that they gave.
  return isSame(changed, merged) ? merged : { ...changed, sso: (ofAccess ?? later)['sso'] };
}

function commonAccess(one: Access, other: Access): Access {
  const { role } = RISING_ROLES.indexOf(other.role) < RISING_ROLES.indexOf(one.role) ? other : one;
  const [a = other.scope, b = one.scope] = [one.scope, other.scope];
  if (!a || !b || role === 'client') return { role };
  const scope: Scope = { locations: common(a.locations, b.locations), devices: common(a.devices, b.devices) };
  return { role, scope: { ...scope, ...(a.sites && { sites: common(a.sites, b.sites ?? []) }) } };
}

function commonAcl(one: UserAcl, other: UserAcl): UserAcl {
  const both = [...new Set([...one.deny, ...other.deny])];
  // A longer list would make the record unreadable.
  const deny = both.length > GRANT_FILTERS_MAX ? ['#'] : both;
  const acl = { publish: common(one.publish, other.publish), subscribe: common(one.subscribe, other.subscribe), deny };
  return one.prefixes || other.prefixes ? { ...acl, prefixes: common(one.prefixes ?? [], other.prefixes ?? []) } : acl;
}

const accessOf = ({ role, scope }: AccountRecord): Access => ({ role, scope });
const aclOf = (record: AccountRecord | undefined): UserAcl => record?.acl ?? NO_GRANTS;
const common = (one: string[], other: string[]): string[] => one.filter((each) => other.includes(each));
const latest = (ids: string[]): string[] => [...new Set(ids)].sort().slice(-REVOCATIONS_MAX);
const digestOf = (value: unknown): string => hash('sha256', JSON.stringify([value]), 'base64url').slice(0, 8);

/** Drops undefined fields. */
const asStored = <T>(value: T): T => JSON.parse(JSON.stringify(value));
const isSame = (one: object, other: object): boolean => isDeepStrictEqual(asStored(one), asStored(other));

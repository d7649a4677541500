import { type Grants, NO_GRANTS, type UserAcl, validGrants, validPrefixes } from '../../core/auth/index.ts';
import { LatticeError } from '../../core/base/errors/index.ts';
import type { AccountEditor, Audit } from '../../core/site/accounts/index.ts';

const AUDITED_CHARS_MAX = 200;

/** Adds and removes entries of a device's or user's ACL. Audits only a real change, since a request without one shows the ACL. */
export async function changeAcl(
  editor: AccountEditor,
  username: string,
  { revoke, clear, ...added }: UserAcl & { revoke: string[]; clear: boolean },
  audit: Audit,
): Promise<{ username: string; role: string; acl: UserAcl }> {
  const { role = 'device', passwordHash } = editor.directory.users.get(username) ?? {};
  const before: UserAcl = editor.directory.records.get(username)?.acl ?? NO_GRANTS;
  const unknown = revoke.find((filter) => !Object.values(before).flat().includes(filter));
  if (unknown !== undefined)
    throw new LatticeError(
      'USAGE',
      `The ACL of ${username} has no entry ${unknown}. To restrict its role, use --deny.`,
    );
  const kept = (key: keyof UserAcl): string[] =>
    (before[key] ?? []).filter((filter) => !clear && !revoke.includes(filter));
  const prefixes = before.prefixes || added.prefixes ? [...kept('prefixes'), ...(added.prefixes ?? [])] : undefined;
  const topics = validGrants({ publish: kept('publish'), subscribe: kept('subscribe'), deny: kept('deny') }, added);
  const acl = { ...topics, ...validPrefixes(prefixes) };
  if (JSON.stringify(acl) !== JSON.stringify(before))
    await audit({ username, ...auditedGrants(acl) }, () =>
      editor.write(username, { role, passwordHash, isRemoved: false, acl }),
    );
  return { username, role, acl };
}

/** The non-empty lists, shortened to fit an audit event. */
export function auditedGrants(grants: Grants = NO_GRANTS): Record<string, string> {
  const lists = Object.entries(grants).filter(([, filters]) => filters.length > 0);
  return Object.fromEntries(lists.map(([key, filters]) => [key, filters.join(' ').slice(0, AUDITED_CHARS_MAX)]));
}

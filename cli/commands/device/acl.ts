import { type Grants, NO_GRANTS } from '../../../core/auth/index.ts';
import { LatticeError } from '../../../core/errors/index.ts';
import { type AccountAdmin, type AccountOptions, validGrants } from '../../clients/account-admin.ts';
import type { Audited } from './lock-out.ts';

export interface AclOptions extends AccountOptions, Partial<Grants> {
  revoke?: string[];
  clear: boolean;
}

export function grantLines({ publish, subscribe, deny }: Grants): string {
  return Object.entries({ Publish: publish, Subscribe: subscribe, Deny: deny })
    .flatMap(([label, filters]) => filters.map((filter) => `\n  ${label.padEnd(12)}${filter}`))
    .join('');
}

export async function changeAcl(
  admin: AccountAdmin,
  username: string,
  options: AclOptions,
  audited: Audited,
): Promise<{ json: unknown; text: string }> {
  await admin.load([username]);
  const { role = 'device', passwordHash } = admin.directory.users.get(username) ?? {};
  const before = admin.directory.records.get(username)?.acl ?? NO_GRANTS;
  const { revoke = [], clear } = options;
  const unknown = revoke.find((filter) => !Object.values(before).flat().includes(filter));
  if (unknown !== undefined) {
    throw new LatticeError(
      'USAGE',
      `The ACL of ${username} has no entry ${unknown}. To restrict its role, use --deny.`,
    );
  }
  const kept = (key: keyof Grants): string[] => before[key].filter((filter) => !clear && !revoke.includes(filter));
  const acl = validGrants({ publish: kept('publish'), subscribe: kept('subscribe'), deny: kept('deny') }, options);
  if (JSON.stringify(acl) !== JSON.stringify(before)) {
    const act = { act: role === 'device' ? 'device.acl' : 'user.acl', details: { username, ...auditedGrants(acl) } };
    await audited(options.data, act, () => admin.write(username, { role, passwordHash, isRemoved: false, acl }));
  }
  const lines = grantLines(acl);
  return {
    json: { username, role, acl },
    text: `${username} has the role ${role} and ${lines === '' ? 'no ACL entries.' : `this ACL:${lines}`}`,
  };
}

const AUDITED_CHARS_MAX = 200;

/** The non-empty lists, shortened to fit an audit event. */
export function auditedGrants(grants: Grants): Record<string, string> {
  const lists = Object.entries(grants).filter(([, filters]) => filters.length > 0);
  return Object.fromEntries(lists.map(([key, filters]) => [key, filters.join(' ').slice(0, AUDITED_CHARS_MAX)]));
}

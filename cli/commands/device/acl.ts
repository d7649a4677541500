import { type Grants, type UserAcl, validGrants } from '../../../core/auth/index.ts';
import { printResult } from '../../../core/base/command/output.ts';
import type { MeshOptions } from '../../clients/site.ts';

export interface AclOptions extends MeshOptions, Partial<Grants> {
  revoke?: string[];
  clear: boolean;
}

/** The body of a request to change an ACL. Throws USAGE. */
export const aclChange = (options: AclOptions) => ({
  ...validGrants(options),
  revoke: options.revoke,
  clear: options.clear,
});

export function grantLines({ publish, subscribe, deny, prefixes = [] }: UserAcl): string {
  return Object.entries({ Publish: publish, Subscribe: subscribe, Deny: deny, Prefix: prefixes })
    .flatMap(([label, filters]) => filters.map((filter) => `\n  ${label.padEnd(12)}${filter}`))
    .join('');
}

export function printAcl({ json }: MeshOptions, account: { username: string; role: string; acl: UserAcl }): number {
  const lines = grantLines(account.acl);
  const text = `${account.username} has the role ${account.role} and ${lines === '' ? 'no ACL entries.' : `this ACL:${lines}`}`;
  return printResult(json, account, text);
}

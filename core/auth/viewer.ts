import type { Identity } from './accounts.ts';

/*
 * To show a user live topics, the console connects with its own account and a client id that names the user. The broker then
 * delivers only what both may read. The id can only narrow the console's ACL, so it needs no signature.
 */
const VIEWER_ID = /^viewer\/(operator|staff|reader)\/([\w-]*)\//;

export function viewerClientId(
  { username, role }: { username: string; role: 'operator' | 'staff' | 'reader' },
  unique: string,
): string {
  return `viewer/${role}/${Buffer.from(username).toString('base64url')}/${unique}`;
}

export function viewerOf(clientId: string): Identity | undefined {
  const [, role, name] = VIEWER_ID.exec(clientId) ?? [];
  if (name === undefined) return undefined;
  return { username: Buffer.from(name, 'base64url').toString(), role: role as Identity['role'] };
}

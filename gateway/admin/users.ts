/* The changes to a user's account. The gateway makes them, and a command makes some while the gateways are down. */

import type { AccountChange } from '../../core/auth/index.ts';
import { LatticeError } from '../../core/base/errors/index.ts';
import type { ListedUser } from '../../core/operations/users.ts';
import { type AccountEditor, assertName } from '../../core/site/accounts/index.ts';
import { loadEndpoints, saveBuiltInUser, updateBuiltInUser } from '../../core/site/local-mesh/index.ts';
import { type BuiltInChange, shareBuiltInUser } from './built-in-users.ts';

/** Throws USAGE, ACCOUNT_NOT_FOUND. */
export function userOf({ directory }: AccountEditor, username: string): ListedUser {
  const { role, scope } = directory.users.get(username) ?? {};
  if (role !== undefined)
    return { username, role, scope, isSso: directory.records.get(username)?.['sso'] !== undefined };
  // Validates only unknown names, since an imported user's name may contain any character.
  assertName(username);
  throw new LatticeError('ACCOUNT_NOT_FOUND', `There is no user named ${username}.`);
}

/** Like `userOf`, but a new password also restores an `operator` whose record was removed or demoted through the API. */
export function passwordHolder(editor: AccountEditor, username: string): ListedUser {
  const isOperator = username === 'operator' && editor.directory.records.has(username);
  return isOperator ? { username, role: username } : userOf(editor, username);
}

/** `missed` names the nodes whose commands still have a built-in user's old password. Throws REFUSED_FOR_SAFETY. */
export async function setPassword(
  editor: AccountEditor,
  meshDir: string | undefined,
  { username, role, scope, isSso }: ListedUser,
  secret: { password: string; passwordHash: string },
  more?: Partial<AccountChange>,
): Promise<{ updatedMs: number; missed: string[] }> {
  if (isSso)
    throw new LatticeError(
      'REFUSED_FOR_SAFETY',
      `${username} logs in through single sign-on, and has no password here.`,
    );
  // Saves a built-in user's password before the account changes, so that a crash cannot lose it.
  if (meshDir !== undefined)
    await saveBuiltInUser(meshDir, username, { ...secret, updatedMs: editor.directory.updatedMs(username) + 1 });
  const change = { role, scope, passwordHash: secret.passwordHash, isRemoved: false, ...more };
  const { updatedMs } = await editor.write(username, change);
  return { updatedMs, missed: await saveBuiltIn(meshDir, username, { ...secret, updatedMs }) };
}

export async function removeUser(editor: AccountEditor, meshDir: string | undefined, username: string): Promise<void> {
  await editor.write(username, { role: userOf(editor, username).role, passwordHash: undefined, isRemoved: true });
  await saveBuiltIn(meshDir, username, { isRemoved: true });
}

async function saveBuiltIn(meshDir: string | undefined, username: string, change: BuiltInChange): Promise<string[]> {
  if (meshDir === undefined) return [];
  await updateBuiltInUser(meshDir, username, change);
  return shareBuiltInUser(loadEndpoints(meshDir), username, change);
}

import { type Grants, isReservedName } from '../../../core/auth/index.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { chunksOf } from '../../../core/base/structures/index.ts';
import type { Output } from '../../../core/clients/gateway-client/index.ts';
import type { USERS } from '../../../core/operations/users.ts';
import type { AccountEditor, Audit } from '../../../core/site/accounts/index.ts';

/** The ACL that Mosquitto gives every user when it has no `acl_file`. */
const UNRESTRICTED: Grants = { publish: ['#'], subscribe: ['#', '$SYS/broker/#'], deny: [] };
const WRITTEN_AT_ONCE = 100;

/** Adds users with Mosquitto's password hashes, or updates those of an earlier import. Throws ACCOUNT_EXISTS. */
export async function importUsers(
  editor: AccountEditor,
  { users: given, skipExisting, dryRun }: Output<typeof USERS.import, 'body'>,
  isDevice: (name: string) => boolean,
  audit: Audit,
): Promise<Output<typeof USERS.import, 'response'>> {
  await editor.load(given.map(({ username }) => username));
  const { users: known, records, lockOuts } = editor.directory;
  const isTaken = (name: string): boolean => {
    const record = records.get(name);
    const hasAccount = record === undefined ? lockOuts.has(name) : !record.isRemoved;
    return !record?.isImported && (hasAccount || isReservedName(name) || known.has(name) || isDevice(name));
  };
  const { free = [], taken = [] } = Object.groupBy(given, ({ username }) => (isTaken(username) ? 'taken' : 'free'));
  const skipped = taken.map(({ username }) => username);
  if (skipped.length > 0 && !skipExisting) {
    const remedy = 'Nothing was imported; --skip-existing imports the others.';
    throw new LatticeError('ACCOUNT_EXISTS', `These names are in use: ${skipped.join(', ')}. ${remedy}`);
  }
  const users = free.map(({ username, passwordHash, acl = records.get(username)?.acl ?? UNRESTRICTED }) => ({
    username,
    change: { role: 'client', acl, passwordHash, isImported: true, isRemoved: false } as const,
  }));
  if (!dryRun)
    await audit({ users: users.length }, async () => {
      for (const some of chunksOf(users, WRITTEN_AT_ONCE))
        await editor.writeAll(some.map(({ username, change }) => [username, change]));
    });
  return { users: users.map(({ username, change: { role, acl } }) => ({ username, role, acl })), skipped };
}

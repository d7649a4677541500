import type { z } from 'zod';
import { type Endpoints, loadEndpoints, saveEndpoints } from './endpoints.ts';
import { type MeshSecrets, secretsSchema, updateSecrets } from './secrets.ts';

export const BUILT_IN_USERS = ['operator', 'reader'] as const;
export const builtInUsersSchema = secretsSchema.pick({ operator: true, reader: true }).partial();
export type BuiltInUsers = z.infer<typeof builtInUsersSchema>;
type User = MeshSecrets['operator'];

/** The credentials that `lattice up` prints and that commands log in with. */
export function credentialsOf({ operator, reader }: MeshSecrets): Pick<Endpoints, 'username' | 'password' | 'reader'> {
  return {
    username: operator.username,
    password: operator.password,
    reader: reader && !reader.isRemoved ? { username: reader.username, password: reader.password } : undefined,
  };
}

/** A password that missed a reset loses regardless of its date. The winner is then dated after it, so that it replaces its account record. */
function later(own: User, other = own): User {
  const resets = (other.resets ?? 0) - (own.resets ?? 0);
  const [winner, loser] = (resets || (other.updatedMs ?? 0) - (own.updatedMs ?? 0)) > 0 ? [other, own] : [own, other];
  return resets === 0 ? winner : { ...winner, updatedMs: Math.max(winner.updatedMs ?? 0, (loser.updatedMs ?? 0) + 1) };
}

/** Merges another node's built-in users. The later password wins, and a removal of `reader` is final. */
export function withLaterUsers(secrets: MeshSecrets, { operator, reader }: BuiltInUsers): MeshSecrets {
  const isRemoved = secrets.reader?.isRemoved || reader?.isRemoved;
  return {
    ...secrets,
    operator: later(secrets.operator, operator),
    ...(secrets.reader && { reader: { ...later(secrets.reader, reader), ...(isRemoved && { isRemoved }) } }),
  };
}

/** Records a change to `operator` or `reader` in secrets.json. Undefined for another user, or a folder without that file. */
export async function saveBuiltInUser(
  dataDir: string,
  username: string,
  change: Partial<User>,
): Promise<MeshSecrets | undefined> {
  const role = BUILT_IN_USERS.find((each) => each === username);
  if (role === undefined) return undefined;
  return updateSecrets(dataDir, (secrets) => {
    const user = secrets[role];
    return user && !user.isRemoved ? { ...secrets, [role]: { ...user, ...change } } : secrets;
  });
}

/** Like saveBuiltInUser, and also updates the login of commands in mesh.json. */
export async function updateBuiltInUser(dataDir: string, username: string, change: Partial<User>): Promise<void> {
  const secrets = await saveBuiltInUser(dataDir, username, change);
  if (secrets !== undefined) await saveEndpoints(dataDir, { ...loadEndpoints(dataDir), ...credentialsOf(secrets) });
}

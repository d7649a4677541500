import { createHash } from 'node:crypto';
import { type AccountDirectory, generatePassword } from '../../../core/auth/index.ts';
import { LatticeError } from '../../../core/errors/index.ts';
import type { ListedUser } from '../../../core/operations/users.ts';
import type { Clock } from '../../../core/time/index.ts';
import type { Coordinator } from '../../cluster/coordination/index.ts';

const PREFIX = 'lattice/users/v1/invitations/';
const VALID_MS = 7 * 86_400_000;
const INVITATIONS_MAX = 200;

interface Invitation {
  user: ListedUser & { invitedUntilMs: number };
  hash: string;
  by: string;
  /** When the sender's account last changed. Any later change voids the invitation for good. */
  byMs: number;
  /** When an account of this name last changed. Any later change voids the invitation, so it cannot undo a removal. */
  accountMs: number;
}

const hashOf = (code: string): string => createHash('sha256').update(code).digest('hex');

/** One-use invitations in the KV store, one for each username. A code has 128 random bits, and only its hash is stored. */
export function invitations(group: Coordinator, clock: Clock, directory: AccountDirectory) {
  const isOpen = ({ user, by, byMs, accountMs }: Invitation): boolean =>
    clock.wallMs() < user.invitedUntilMs &&
    clock.wallMs() > user.invitedUntilMs - 2 * VALID_MS &&
    directory.updatedMs(user.username) === accountMs &&
    directory.updatedMs(by) === byMs &&
    directory.users.get(by)?.role === 'operator';
  const load = async () =>
    (await group.range({ prefix: PREFIX })).keyValues.map((each) => ({
      ...each,
      ...(JSON.parse(each.value) as Invitation),
    }));
  const remove = async ({ key, modRevision }: { key: string; modRevision: number }): Promise<boolean> => {
    const compare = [{ key, target: 'modRevision', op: '=', value: modRevision } as const];
    return (await group.transaction({ compare, success: [{ op: 'delete', range: { key } }], failure: [] })).succeeded;
  };
  const gone = () => new LatticeError('ACCOUNT_NOT_FOUND', 'This invitation was used or withdrawn, or has expired.');
  return {
    list: async (): Promise<ListedUser[]> => (await load()).filter(isOpen).map(({ user }) => user),
    async create(user: ListedUser, by: string): Promise<{ path: string; expiresMs: number }> {
      const all = await load();
      for (const each of all) if (!isOpen(each)) await remove(each);
      if (all.filter(isOpen).length >= INVITATIONS_MAX)
        throw new LatticeError('QUOTA_EXCEEDED', `A site can have at most ${INVITATIONS_MAX} open invitations.`);
      const [{ username }, code, expiresMs] = [user, generatePassword(), Math.round(clock.wallMs()) + VALID_MS];
      const accounts = { by, byMs: directory.updatedMs(by), accountMs: directory.updatedMs(username) };
      const invitation: Invitation = { user: { ...user, invitedUntilMs: expiresMs }, hash: hashOf(code), ...accounts };
      await group.put(PREFIX + username, JSON.stringify(invitation));
      return { path: `/invite?${new URLSearchParams({ code, username })}`, expiresMs };
    },
    /** Finds an open invitation, by its code unless that is null. Only one `take` of it succeeds. Throws ACCOUNT_NOT_FOUND. */
    async find(username: string, code: string | null) {
      const found = (await load()).find(({ user }) => user.username === username);
      if (found === undefined || !isOpen(found) || (code !== null && found.hash !== hashOf(code))) throw gone();
      return { ...found, take: () => remove(found).then((isTaken) => isTaken || Promise.reject(gone())) };
    },
  };
}

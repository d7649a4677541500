import { createHash } from 'node:crypto';
import { z } from 'zod';
import {
  type Authority,
  generatePassword,
  issuerOf,
  issuerSchema,
  isVoid,
  tokenIdOf,
} from '../../../core/auth/index.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { type Clock, DAY_MS } from '../../../core/base/time/index.ts';
import type { Revocable } from '../../../core/operations/tokens.ts';
import { type ListedUser, USERS } from '../../../core/operations/users.ts';
import type { ReadOptions } from '../../cluster/coordination/index.ts';
import { type Collection, type Declaration, movedScope, scopeRefs } from '../../collections/index.ts';

const VALID_MS = 7 * DAY_MS;
const INVITATIONS_MAX = 200;

const schema = issuerSchema.extend({
  user: USERS.list.response.element.extend({ invitedUntilMs: z.number() }),
  hash: z.string(),
  by: z.string(),
  byMs: z.number(),
  /** When an account of this name last changed. Any later change voids the invitation, so it cannot undo a removal. */
  accountMs: z.number(),
});
type Invitation = z.output<typeof schema>;

export const INVITATIONS: Declaration<Invitation> = {
  name: 'invitation',
  prefix: 'lattice/users/v1/invitations/',
  schema,
  refs: ({ user }) => scopeRefs(user.scope),
  moved: (old, change) => ({ ...old, user: { ...old.user, scope: movedScope(old.user.scope, change) } }),
  grantsAccess: true,
  // A restore drops invitations, since they may have been used or withdrawn after the backup.
  restored: () => undefined,
};

const hashOf = (code: string): string => createHash('sha256').update(code).digest('hex');

/** One-use invitations in the KV store, one for each username. A code has 128 random bits, and only its hash is stored. */
export function invitations(records: Collection<Invitation>, clock: Clock, site: Authority) {
  const { directory } = site;
  const isOpen = ({ user, accountMs, ...issuer }: Invitation): boolean =>
    clock.wallMs() < user.invitedUntilMs &&
    clock.wallMs() > user.invitedUntilMs - 2 * VALID_MS &&
    directory.updatedMs(user.username) === accountMs &&
    !isVoid(issuer, user.invitedUntilMs - VALID_MS, site);
  const load = async (read?: ReadOptions) => [...(await records.read(read)).records.values()];
  const gone = () => new LatticeError('ACCOUNT_NOT_FOUND', 'This invitation was used or withdrawn, or has expired.');
  const take = ({ user, hash }: Invitation) =>
    records.change(user.username, undefined, (latest) => (latest?.hash === hash ? undefined : Promise.reject(gone())));
  const tokenOf = (each: Invitation): Revocable => ({
    id: tokenIdOf(each.hash),
    kind: 'invitation',
    subject: `${each.user.username} (${each.user.role})`,
    by: each.by,
    expiresMs: each.user.invitedUntilMs,
    revoke: () => take(each),
  });
  return {
    tokens: async (read: ReadOptions) => (await load(read)).filter(isOpen).map(tokenOf),
    list: async (): Promise<ListedUser[]> => (await load()).filter(isOpen).map(({ user }) => user),
    async create(user: ListedUser, by: string): Promise<{ path: string; expiresMs: number }> {
      const all = await load();
      for (const { user } of all.filter((each) => !isOpen(each)))
        await records.change(user.username, undefined, (latest) => (latest && isOpen(latest) ? latest : undefined));
      if (all.filter(isOpen).length >= INVITATIONS_MAX)
        throw new LatticeError('QUOTA_EXCEEDED', `A site can have at most ${INVITATIONS_MAX} open invitations.`);
      const [{ username }, code, expiresMs] = [user, generatePassword(), Math.round(clock.wallMs()) + VALID_MS];
      const accounts = { ...issuerOf(by, site), accountMs: directory.updatedMs(username) };
      const invitation: Invitation = { user: { ...user, invitedUntilMs: expiresMs }, hash: hashOf(code), ...accounts };
      await records.change(username, undefined, () => invitation);
      return { path: `/invite?${new URLSearchParams({ code, username })}`, expiresMs };
    },
    /** Finds an open invitation, by its code unless that is null. Only one `take` of it succeeds. Throws ACCOUNT_NOT_FOUND. */
    async find(username: string, code: string | null) {
      const found = (await load()).find(({ user }) => user.username === username);
      if (found === undefined || !isOpen(found) || (code !== null && found.hash !== hashOf(code))) throw gone();
      return { ...found, take: () => take(found) };
    },
  };
}

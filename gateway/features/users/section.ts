import { z } from 'zod';
import { changedRecord, mergeGrants, validGrants, validPassword, validPrefixes } from '../../../core/auth/index.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { USERS } from '../../../core/operations/users.ts';
import type { AccountEditor } from '../../../core/site/accounts/index.ts';
import { section } from '../../collections/index.ts';

const { password, ...shape } = USERS.add.body.shape;
const schema = z.strictObject({
  ...shape,
  role: shape.role.unwrap().default('reader'),
  acl: shape.acl.unwrap().partial().strict().optional(),
  initialPassword: password.describe('Used only when the user is added. Default: a random one, which is not shown.'),
});
type User = z.output<typeof schema>;

const withLists = (acl: object = {}): User['acl'] => {
  // An empty list of prefixes still confines its user.
  const lists = Object.entries(acl).filter(([key, list]) => (key === 'prefixes' ? list : list?.length > 0));
  return lists[0] && Object.fromEntries(lists);
};

/** `withUsers` reads the accounts from the brokers, and `assertNew` throws if a user cannot be added. */
export const usersSection = (
  withUsers: <T>(work: (editor: AccountEditor) => Promise<T>, name?: string) => Promise<T>,
  assertNew: (editor: AccountEditor, user: User) => unknown,
) =>
  section({
    key: 'users',
    schema,
    idOf: ({ username }) => username,
    read: () =>
      withUsers(async ({ directory: { users, records } }) =>
        [...users.values()].flatMap(({ username, role, scope }) => {
          const { acl, bridgeSinceMs, sso } = Object(records.get(username));
          const bridge = bridgeSinceMs !== undefined || undefined;
          return sso || username === 'operator' ? [] : { username, role, scope, acl: withLists(acl), bridge };
        }),
      ),
    async check({ initialPassword, ...user }, plan, known) {
      const { username, role, scope } = user;
      const acl = validGrants(user.acl ?? {});
      if (username === 'operator') throw new LatticeError('USAGE', 'Leave out the built-in user operator.');
      if (username === plan.user && (role !== 'operator' || acl.deny.length > 0))
        throw new LatticeError('REFUSED_FOR_SAFETY', `This would take away your own access, as ${username}.`);
      const granted = validPrefixes(user.acl?.prefixes ?? (known?.acl?.prefixes && []));
      const prefixes = granted.prefixes?.filter((each) => !known?.acl?.prefixes?.includes(each));
      changedRecord(username, undefined, { role, scope, acl: { ...acl, prefixes }, isRemoved: false, updatedMs: 0 });
      const same = { ...user, acl: withLists({ ...acl, ...granted }), bridge: user.bridge || undefined };
      if (known) return same;
      await withUsers(async (editor) => assertNew(editor, user), username);
      if (initialPassword === undefined)
        plan.warn(`${username} has no initialPassword. Run \`lattice user passwd\` to get one.`);
      return { ...same, initialPassword: initialPassword && validPassword(initialPassword) };
    },
    async write({ username, initialPassword: password, bridge, ...user }, call, known) {
      const [{ role, scope }, params, acl] = [user, { username }, mergeGrants(user.acl ?? {})];
      const all = { ...acl, prefixes: user.acl?.prefixes };
      if (!known) return call(USERS.add, { body: { username, role, scope, acl: all, bridge, password } });
      const takesPrefixes = known.role === 'reader' || known.role === 'staff';
      // The ACL comes first, so that a wider role never has the former one's denials missing.
      await call(USERS.acl, { params, body: { ...(takesPrefixes ? all : acl), revoke: [], clear: true } });
      await call(USERS.set, { params, body: { role, scope, bridge: bridge === known.bridge ? undefined : !!bridge } });
      return !takesPrefixes && all.prefixes && call(USERS.acl, { params, body: all });
    },
    remove: ({ username }, call) => call(USERS.remove, { params: { username } }),
    // Grafana and the site's own commands log in as `reader`.
    isKept: ({ username }, { user }) => username === user || username === 'reader',
    isSecret: (path) => path === 'initialPassword',
  });

import type { FastifyInstance, FastifyRequest } from 'fastify';
import * as auth from '../../../core/auth/index.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { type ListedUser, USERS } from '../../../core/operations/users.ts';
import type { AccountEditor, Audit } from '../../../core/site/accounts/index.ts';
import {
  auditedGrants,
  changeAcl,
  editDevices,
  passwordHolder,
  removeUser,
  setPassword,
  userOf,
} from '../../admin/index.ts';
import {
  adminAccess,
  assertConsole,
  assertDirect,
  auditedRequest,
  confirmedRequest,
  router,
  writeBack,
} from '../../api/index.ts';
import { defineFeature, type Needs } from '../../wiring/index.ts';
import { SESSIONS, sinceRestore, storeSessions } from './console-sessions.ts';
import { importUsers } from './import.ts';
import { INVITATIONS, invitations } from './invitations.ts';
import { RECOVERY_CODES, recoveryCodes } from './recovery-codes.ts';
import { usersSection } from './section.ts';

const NEEDS = ['admin', 'authenticator', 'authority', 'cluster', 'collections', 'devices', 'requestAudit'] as const;
type Given = Needs<(typeof NEEDS)[number]>;

/** People's accounts, invitations, recovery codes and console sessions. */
export const users = defineFeature({
  name: 'users',
  needs: NEEDS,
  start: (site) => ({
    routes: (app) => serve(app, site),
    sections: [
      usersSection(
        (work, name) =>
          editDevices(adminAccess(site.config).accountSite(), site.clock, work, {
            names: name ? [name] : [],
            groups: ['users'],
          }),
        newUserCheck(site),
      ),
    ],
    tokens: (read) => invitations(site.collections.of(INVITATIONS), site.clock, site.authority).tokens(read),
  }),
});

const isDevice = ({ devices }: Given, name: string): boolean =>
  (devices.entry(name) ?? devices.entry(devices.nameOf(name))) !== undefined || devices.hasLogin(name);

function newUserCheck(site: Given) {
  return (editor: AccountEditor, { username, role, scope }: ListedUser): ListedUser => {
    editor.assertAvailable(username);
    if (isDevice(site, username)) throw new LatticeError('ACCOUNT_EXISTS', `There is a device named ${username}.`);
    auth.changedRecord(username, undefined, { role, scope, isRemoved: false, updatedMs: 0 });
    return { username, role, scope };
  };
}

function serve(app: FastifyInstance, site: Given): void {
  const { config, admin, clock, cluster, collections, authenticator } = site;
  const meshDir = config.admin?.meshDir;
  const { assertAdmin, accountSite } = adminAccess(config);
  const route = router(app, {
    assertAdmin(request) {
      assertAdmin(request);
      // The console's login link grants access without an account. Its holder may not change users, since they could then create an
      // operator account for themselves and download the site key.
      if (request.method !== 'GET' && request.identity?.username === auth.LOGIN_LINK_USER)
        refuse('The login link cannot change users. Log in with a username and password.');
    },
  });
  const ownRoute = router(app, { assertAdmin });
  const invited = ({ directory }: Pick<AccountEditor, 'directory'>) =>
    invitations(collections.of(INVITATIONS), clock, { keys: config, directory });
  const codes = ({ directory }: Pick<AccountEditor, 'directory'>) =>
    recoveryCodes(collections.of(RECOVERY_CODES), clock, directory);
  const withUser = <T>(
    request: FastifyRequest,
    username: string,
    work: (editor: AccountEditor) => Promise<T>,
  ): Promise<T> => editDevices(accountSite(request), admin.clock, work, { names: [username], groups: ['users'] });
  /** Revoking or changing a login must not wait for a quorum. */
  const auditOf =
    (request: FastifyRequest): Audit =>
    (details, action) => {
      // The user may have used this connection before, as through a proxy. The change must not close it before the response.
      authenticator.openLogins.release(request.socket);
      return site.requestAudit.change(request, details, action);
    };
  /**
   * Runs an audited edit of the accounts. They are read only just before `work` runs, so that a change made during a slow earlier step,
   * such as password hashing, is not overwritten.
   */
  const edit = <T>(request: FastifyRequest, user: Partial<ListedUser>, work: (editor: AccountEditor) => Promise<T>) => {
    const { username = '', role, scope } = user;
    const details = { username, ...(role && { role, scope: auth.scopeText(scope) }) };
    return auditedRequest(admin, request, details, () => withUser(request, username, work));
  };
  const assertNew = newUserCheck(site);
  type Check = (editor: AccountEditor) => ListedUser | Promise<ListedUser>;
  const secretOf = async (request: FastifyRequest, password = auth.generatePassword()) => {
    const passwordHash = await auth.hashPassword(auth.validPassword(password));
    // Lets this response finish even if the caller changes their own password, which would otherwise close the connection.
    authenticator.openLogins.release(request.socket);
    return { password, passwordHash };
  };
  const passwordEdit = async (request: FastifyRequest, password: string, check: Check) => {
    const secret = await secretOf(request, password);
    return async (editor: AccountEditor) => setPassword(editor, meshDir, await check(editor), secret);
  };
  const choosePassword = async (request: FastifyRequest, user: Partial<ListedUser>, password: string, check: Check) =>
    edit(request, user, await passwordEdit(request, password, check));
  /** Sets a user's password for an operator. `check` runs again after the audit entry is written, since that can take a while. */
  const issue = async (
    request: FastifyRequest,
    body: { username: string; password?: string | undefined },
    check: Check,
    more?: Partial<auth.AccountChange>,
  ) => {
    const { username } = body;
    const secret = await secretOf(request, body.password);
    const { role, scope } = await withUser(request, username, async (editor) => check(editor));
    const details = { username, role, ...(more && { scope: auth.scopeText(scope), ...auditedGrants(more.acl) }) };
    const written = await auditOf(request)(details, () =>
      withUser(request, username, async (editor) => setPassword(editor, meshDir, await check(editor), secret, more)),
    );
    return { ...written, password: secret.password, role };
  };

  const list = (withInvited = true) =>
    editDevices(
      accountSite(),
      clock,
      async (editor) => {
        const all = [...editor.directory.users].map(
          ([name, { prefixes }]): ListedUser => ({ ...userOf(editor, name), prefixes }),
        );
        if (withInvited) all.push(...(await invited(editor).list()));
        return all.sort((a, b) => a.username.localeCompare(b.username));
      },
      { groups: ['users'] },
    );
  const listed = writeBack({
    view: USERS.list.response.element,
    stored: async ({ username }, { params }) =>
      (await list()).find((each) => each.username === (Object(params).username ?? username)),
    bodyOf: (body, { isSso }, stored) =>
      isSso && !stored?.isSso ? refuse('isSso: this user is added by logging in through single sign-on.') : body,
  });
  route(USERS.list, ({ query }) => list(query.invited));
  route(
    USERS.add,
    ({ body }, request) => {
      const { username, scope, password, acl, bridge } = body;
      // A `reader` can subscribe to everything anyway.
      const { role = acl?.subscribe.length ? 'client' : 'reader' } = body;
      assertDirect(request, { password, acl, bridge, role: role === 'client' || undefined });
      const grants = { ...auth.mergeGrants(acl ?? {}), ...auth.validPrefixes(acl?.prefixes) };
      const more = { acl: grants, bridgeSinceMs: bridge ? 0 : undefined, isUnprefixed: bridge };
      return issue(request, body, (editor) => assertNew(editor, { username, role, scope }), more);
    },
    listed,
  );
  route(USERS.reset, ({ params: { username }, body: { password } }, request) => {
    assertDirect(request, { password });
    return issue(request, { username, password }, (editor) => passwordHolder(editor, username));
  });
  route(
    USERS.set,
    ({ params: { username }, body }, request) =>
      withUser(request, username, async (editor) => {
        const [before, { bridge }] = [userOf(editor, username), body];
        assertDirect(request, { bridge, role: body.role === 'client' || undefined });
        if (before.isSso) refuse(`The groups of ${username} at the sign-on provider decide this.`);
        const { role = before.role, scope = body.keepScope ? before.scope : undefined } = body;
        if (scope && !body.scope && role !== 'staff' && role !== 'reader')
          throw new LatticeError(
            'USAGE',
            `The role ${role} cannot be limited to ${auth.scopeText(scope)}. Add --all-devices.`,
          );
        const { users, records } = editor.directory;
        const sinceMs = bridge ? (records.get(username)?.bridgeSinceMs ?? Math.round(admin.clock.wallMs())) : undefined;
        const naming = bridge !== undefined && { isUnprefixed: bridge, bridgeSinceMs: sinceMs };
        const details = { username, role, scope: auth.scopeText(scope), ...(naming && { bridge: String(bridge) }) };
        const change = { role, scope, passwordHash: users.get(username)?.passwordHash, isRemoved: false, ...naming };
        await auditOf(request)(details, () => editor.write(username, change));
        return { username, role, scope };
      }),
    listed,
  );
  route(USERS.acl, ({ params: { username }, body }, request) =>
    withUser(request, username, (editor) =>
      changeAcl(editor, userOf(editor, username).username, body, auditOf(request)),
    ),
  );
  route(USERS.remove, ({ params: { username }, query: { dryRun }, user }, request) => {
    if (username === 'operator' || username === user) refuse('You cannot remove yourself or the user operator.');
    return withUser(request, username, async (editor) => {
      const { role } = userOf(editor, username);
      if (!dryRun) await auditOf(request)({ username, role }, () => removeUser(editor, meshDir, username));
      return { role };
    });
  });
  route(USERS.import, ({ body }, request) =>
    editDevices(
      accountSite(),
      admin.clock,
      (editor) => importUsers(editor, body, (name) => isDevice(site, name), auditOf(request)),
      {},
    ),
  );
  route(
    USERS.invite,
    ({ body, user }, request) => edit(request, body, (editor) => invited(editor).create(assertNew(editor, body), user)),
    listed,
  );
  route(USERS.withdraw, async ({ params }, request) => {
    await edit(request, params, async (editor) => (await invited(editor).find(params.username, null)).take());
  });
  ownRoute(USERS.accept, async ({ body: { username, code, password } }, request) => {
    assertConsole(request);
    // Checks the code here as well as in the edit, so that a wrong code causes no password hashing and no audit entry.
    const { user } = await invited(authenticator).find(username, code);
    return choosePassword(request, user, password, async (editor) => {
      assertNew(editor, user);
      await (await invited(editor).find(username, code)).take();
      return user;
    });
  });
  ownRoute(USERS.changePassword, async ({ body: { current, password }, user: username }, request) => {
    if (username === 'reader') refuse('The user reader is shared, so only an operator can change its password.');
    const checkedHash = authenticator.directory.users.get(username)?.passwordHash;
    const { outcome } = await authenticator.login({ address: request.ip, username, password: current });
    if (outcome === 'throttled') throw new LatticeError('QUOTA_EXCEEDED', 'Too many attempts. Wait half a minute.');
    if (outcome === 'wrong' || checkedHash === undefined) refuse('The current password is incorrect.');
    return choosePassword(request, { username }, password, (editor) => {
      if (editor.directory.users.get(username)?.passwordHash !== checkedHash) refuse('The password has just changed.');
      return userOf(editor, username);
    });
  });
  ownRoute(USERS.addOwn, async ({ body: { username, password, current }, user: caller }, request) => {
    const user = { username, role: 'operator' } as const;
    const check: Check = (editor) => assertNew(editor, user);
    if (caller !== auth.LOGIN_LINK_USER) return choosePassword(request, user, password, check);
    // The caller used the console's login link, which needs no account. That is not enough to add an operator, so they must also give the
    // password of the account named `operator`.
    const add = async () =>
      editDevices(accountSite(), admin.clock, await passwordEdit(request, password, check), { names: [username] });
    return confirmedRequest(admin, request, current, add, user);
  });
  route(USERS.recoveryCode, async ({ user }) => ({
    createdMs: (await codes(authenticator).valid()).get(user)?.createdMs,
  }));
  route(USERS.newRecoveryCode, async ({ body, user: username }, request) => {
    const { credentialOf, create } = codes(authenticator);
    const credential = credentialOf(username) ?? refuse('A recovery code needs a password that was set in Lattice.');
    return {
      username,
      code: await confirmedRequest(admin, request, body.password, () => create(username, credential)),
    };
  });
  ownRoute(USERS.recover, async ({ body: { code, password } }, request) => {
    assertConsole(request);
    const username = await codes(authenticator).userOf(code);
    const written = await choosePassword(request, { username }, password, async (editor) => {
      await codes(editor).claim(username, code);
      return userOf(editor, username);
    });
    // Ignores a failure to remove the code, since the new password has already made it invalid.
    await codes(authenticator)
      .remove(username, code)
      .catch(() => {});
    return { ...written, username };
  });
  route(USERS.mergeSessions, async ({ body }, request) => {
    assertConsole(request);
    const sessions = await sinceRestore(body.sessions, cluster.agreement.coordinator, clock.wallMs());
    return storeSessions(collections.of(SESSIONS), { ...body, sessions });
  });
}

function refuse(reason: string): never {
  throw new LatticeError('REFUSED_FOR_SAFETY', reason);
}

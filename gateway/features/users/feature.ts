import type { FastifyInstance, FastifyRequest } from 'fastify';
import type { AccountEditor } from '../../../core/accounts/index.ts';
import * as auth from '../../../core/auth/index.ts';
import { LatticeError } from '../../../core/errors/index.ts';
import { loadEndpoints, saveBuiltInUser, updateBuiltInUser } from '../../../core/local-mesh/index.ts';
import { type ListedUser, USERS } from '../../../core/operations/users.ts';
import { type BuiltInChange, editDevices, shareBuiltInUser } from '../../admin/index.ts';
import { adminAccess, assertConsole, auditedRequest, confirmedRequest, router, writeBack } from '../../api/index.ts';
import type { Feature, Site } from '../../wiring/index.ts';
import { SESSIONS, sinceRestore, storeSessions } from './console-sessions.ts';
import { INVITATIONS, invitations } from './invitations.ts';
import { RECOVERY_CODES, recoveryCodes } from './recovery-codes.ts';

/** People's accounts, invitations, recovery codes and console sessions. */
export const users: Feature = {
  name: 'users',
  start: (site) => ({
    routes: (app) => serve(app, site),
    tokens: (read) => invitations(site.collections.of(INVITATIONS), site.clock, site.authority).tokens(read),
  }),
};

function serve(
  app: FastifyInstance,
  { config, admin, clock, cluster, collections, devices, authenticator }: Site,
): void {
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
  /**
   * Runs an audited edit of the accounts. They are read only just before `work` runs, so that a change made during a slow earlier step,
   * such as password hashing, is not overwritten.
   */
  const edit = <T>(request: FastifyRequest, user: Partial<ListedUser>, work: (editor: AccountEditor) => Promise<T>) => {
    const { username = '', role, scope } = user;
    const details = { username, ...(role && { role, scope: auth.scopeText(scope) }) };
    return auditedRequest(admin, request, details, () =>
      editDevices(accountSite(), admin.clock, work, { names: [username], groups: ['users'] }),
    );
  };
  const assertNew = (editor: AccountEditor, { username, role, scope }: ListedUser): ListedUser => {
    editor.assertAvailable(username);
    if (devices.entry(username) ?? devices.entry(devices.nameOf(username)))
      throw new LatticeError('ACCOUNT_EXISTS', `There is a device named ${username}.`);
    auth.changedRecord(username, undefined, { role, scope, isRemoved: false, updatedMs: 0 });
    return { username, role, scope };
  };
  const saveBuiltIn = async (username: string, change: BuiltInChange): Promise<string[]> => {
    const meshDir = config.admin?.meshDir;
    if (meshDir === undefined) return [];
    await updateBuiltInUser(meshDir, username, change);
    return shareBuiltInUser(loadEndpoints(meshDir), username, change);
  };
  type Check = (editor: AccountEditor) => ListedUser | Promise<ListedUser>;
  const passwordEdit = async (request: FastifyRequest, password: string, check: Check) => {
    const passwordHash = await auth.hashPassword(auth.validPassword(password));
    // Lets this response finish even if the caller changes their own password, which would otherwise close the connection.
    authenticator.openLogins.release(request.socket);
    return async (editor: AccountEditor) => {
      const { username, role, scope, isSso } = await check(editor);
      if (isSso) refuse(`${username} logs in through single sign-on, and has no password here.`);
      const ahead = { password, passwordHash, updatedMs: editor.directory.updatedMs(username) + 1 };
      if (config.admin?.meshDir !== undefined) await saveBuiltInUser(config.admin.meshDir, username, ahead);
      const { updatedMs } = await editor.write(username, { role, scope, passwordHash, isRemoved: false });
      return { updatedMs, missed: await saveBuiltIn(username, { password, passwordHash, updatedMs }) };
    };
  };
  const setPassword = async (request: FastifyRequest, user: Partial<ListedUser>, password: string, check: Check) =>
    edit(request, user, await passwordEdit(request, password, check));
  const generate = async (request: FastifyRequest, user: Partial<ListedUser>, check: Check) => {
    const password = auth.generatePassword();
    return { ...(await setPassword(request, user, password, check)), password };
  };

  const list = () =>
    editDevices(
      accountSite(),
      clock,
      async (editor) => {
        const all = [...editor.directory.users.keys()].map((username) => userOf(editor, username));
        all.push(...(await invited(editor).list()));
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
  route(USERS.list, list);
  route(USERS.add, ({ body }, request) => generate(request, body, (editor) => assertNew(editor, body)), listed);
  route(USERS.reset, ({ params }, request) => generate(request, params, (editor) => userOf(editor, params.username)));
  route(
    USERS.set,
    ({ params: { username }, body: { role, scope } }, request) =>
      edit(request, { username, role, scope }, async (editor) => {
        if (userOf(editor, username).isSso) refuse(`The groups of ${username} at the sign-on provider decide this.`);
        const passwordHash = editor.directory.users.get(username)?.passwordHash;
        await editor.write(username, { role, scope, passwordHash, isRemoved: false });
      }),
    listed,
  );
  route(USERS.remove, ({ params: { username }, user }, request) => {
    if (username === 'operator' || username === user) refuse('You cannot remove yourself or the user operator.');
    return edit(request, { username }, async (editor) => {
      await editor.write(username, { role: userOf(editor, username).role, passwordHash: undefined, isRemoved: true });
      await saveBuiltIn(username, { isRemoved: true });
    });
  });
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
    return setPassword(request, user, password, async (editor) => {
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
    return setPassword(request, { username }, password, (editor) => {
      if (editor.directory.users.get(username)?.passwordHash !== checkedHash) refuse('The password has just changed.');
      return userOf(editor, username);
    });
  });
  ownRoute(USERS.addOwn, async ({ body: { username, password, current }, user: caller }, request) => {
    const user = { username, role: 'operator' } as const;
    const check: Check = (editor) => assertNew(editor, user);
    if (caller !== auth.LOGIN_LINK_USER) return setPassword(request, user, password, check);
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
    const written = await setPassword(request, { username }, password, async (editor) => {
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

function userOf({ directory }: AccountEditor, username: string): ListedUser {
  const { role, scope } = directory.users.get(username) ?? {};
  if (role === undefined) throw new LatticeError('ACCOUNT_NOT_FOUND', `There is no user named ${username}.`);
  return { username, role, scope, isSso: directory.records.get(username)?.['sso'] !== undefined };
}

function refuse(reason: string): never {
  throw new LatticeError('REFUSED_FOR_SAFETY', reason);
}

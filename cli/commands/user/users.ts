import { resolve } from 'node:path';
import { assertName } from '../../../core/accounts/index.ts';
import {
  type Account,
  type Grants,
  generatePassword,
  hashPassword,
  mayChangeSite,
  scopeText,
  validPassword,
} from '../../../core/auth/index.ts';
import { io } from '../../../core/command/io.ts';
import { table } from '../../../core/command/output.ts';
import { readPassword } from '../../../core/command/prompter.ts';
import { EXIT, LatticeError } from '../../../core/errors/index.ts';
import { apiUrls, type Endpoints, hasCertificates, webSocketUrls } from '../../../core/local-mesh/index.ts';
import { hostOf, isLoopback, tlsUrl } from '../../../core/net/index.ts';
import { brokerAddresses } from '../../../gateway/admin/device-settings.ts';
import { AccountAdmin, type AccountOptions, confirmRemoval, validGrants } from '../../clients/account-admin.ts';
import { savePasswordAhead, updateSavedPasswords } from '../../clients/saved-passwords.ts';
import { type AclOptions, auditedGrants, changeAcl, grantLines } from '../device/acl.ts';
import { isDevice } from '../device/list.ts';
import type { Audited } from '../device/lock-out.ts';
import { accessText, type ScopeOptions, scopeOf, warnOfLocations } from './scope.ts';

interface PasswordOptions extends AccountOptions {
  password?: string | undefined;
  passwordStdin: boolean;
  allUrls?: boolean;
}

type User = Pick<Account, 'username' | 'role' | 'scope'>;

const OPERATOR_ADVICE =
  "An operator may have kept the site's secrets, as in a backup. To replace them, run on a node: lattice key reset";

export function userAdd(
  username: string,
  options: PasswordOptions & ScopeOptions & Partial<Pick<User, 'role'> & Grants> & { bridge?: boolean },
  audited: Audited,
): Promise<number> {
  const acl = validGrants(options);
  const scope = scopeOf(options);
  // With --subscribe the default role is `client`, since a `reader` can subscribe to everything anyway.
  const { role = acl.subscribe.length > 0 ? 'client' : 'reader' } = options;
  return AccountAdmin.run(
    options,
    async (admin) => {
      admin.assertAvailable(username);
      if (await isDevice(admin, username))
        throw new LatticeError('ACCOUNT_EXISTS', `There is a device named ${username}.`);
      await warnOfLocations(admin.endpoints, scope);
      return setPassword(admin, 'user.add', { username, role, acl, ...(scope && { scope }) }, options, audited);
    },
    { names: [username] },
  );
}

export function userSet(
  username: string,
  options: AccountOptions & ScopeOptions & Partial<Pick<User, 'role'>> & { allDevices?: boolean; bridge?: boolean },
  audited: Audited,
): Promise<number> {
  const [given, { bridge }] = [scopeOf(options), options];
  if (!(given || options.role || options.allDevices || bridge !== undefined))
    throw new LatticeError('USAGE', 'Give --role, --location, --device, --site, --all-devices or --bridge.');
  return AccountAdmin.run(
    options,
    async (admin) => {
      const before = admin.directory.users.get(userOf(admin, username).username) as Account;
      const [role, passwordHash] = [options.role ?? before.role, before.passwordHash];
      const scope = options.allDevices ? undefined : (given ?? before.scope);
      if (username === admin.endpoints.username)
        throw new LatticeError('REFUSED_FOR_SAFETY', `The lattice commands log in as ${username}.`);
      if (admin.directory.records.get(username)?.['sso'])
        throw new LatticeError('USAGE', `The groups of ${username} decide this at each login; see \`lattice sso\`.`);
      if (scope && !given && role !== 'staff' && role !== 'reader')
        throw new LatticeError(
          'USAGE',
          `The role ${role} cannot be limited to ${scopeText(scope)}. Add --all-devices.`,
        );
      await warnOfLocations(admin.endpoints, given);
      const sinceMs = admin.directory.records.get(username)?.bridgeSinceMs;
      const bridgeSinceMs = bridge === false ? undefined : (sinceMs ?? (bridge && Math.round(admin.clock.wallMs())));
      const naming = bridge !== undefined && { isUnprefixed: bridge };
      const details = {
        username,
        role,
        scope: scopeText(scope),
        ...(bridge !== undefined && { bridge: String(bridge) }),
      };
      await audited(options.data, { act: 'user.set', details }, () =>
        admin.write(username, { role, scope, passwordHash, bridgeSinceMs, isRemoved: false, ...naming }),
      );
      return {
        json: { username, role, scope },
        text: `Changed the user ${username} (${accessText({ role, scope })}).`,
      };
    },
    { names: [username] },
  );
}

export function userPasswd(username: string, options: PasswordOptions, audited: Audited): Promise<number> {
  return AccountAdmin.run(
    options,
    (admin) => {
      // Also restores an `operator` whose account record was removed or demoted through the API.
      const user =
        username === 'operator' && admin.directory.records.has(username)
          ? ({ username, role: username } as const)
          : userOf(admin, username);
      return setPassword(admin, 'user.passwd', user, options, audited);
    },
    { names: [username] },
  );
}

export function userAcl(username: string, options: AclOptions, audited: Audited): Promise<number> {
  return AccountAdmin.run(options, (admin) => changeAcl(admin, userOf(admin, username).username, options, audited), {
    names: [username],
  });
}

export function userList(options: AccountOptions): Promise<number> {
  return AccountAdmin.run(
    options,
    async ({ directory }) => {
      const users = [...directory.users.values()].map(({ username, role, scope }) => ({ username, role, scope }));
      users.sort((a, b) => a.username.localeCompare(b.username));
      const rows = users.map((user) => [user.username, accessText(user)]);
      return { json: users, text: table(['USER', 'ROLE'], rows) };
    },
    { groups: ['users'] },
  );
}

export function userRemove(
  username: string,
  options: AccountOptions & { yes: boolean },
  audited: Audited,
): Promise<number> {
  return AccountAdmin.run(
    options,
    async (admin) => {
      const user = userOf(admin, username);
      if (username === admin.endpoints.username || username === 'operator') {
        const instead = `To revoke its password, run: lattice user passwd ${username}.`;
        throw new LatticeError('REFUSED_FOR_SAFETY', `The lattice commands log in as ${username}. ${instead}`);
      }
      await confirmRemoval(username, options.yes);
      await audited(options.data, { act: 'user.remove', details: user }, async () => {
        await admin.write(username, { role: user.role, passwordHash: undefined, isRemoved: true });
        await updateSavedPasswords(resolve(options.data), username, { isRemoved: true });
      });
      const advice =
        user.role === 'operator' ? ` Their board links and contacts have stopped working.\n${OPERATOR_ADVICE}` : '';
      return { json: { username, isRemoved: true }, text: `Removed the user ${username}.${advice}` };
    },
    { names: [username] },
  );
}

function userOf({ directory }: AccountAdmin, username: string): Omit<User, 'scope'> {
  // Validates only unknown names, since an imported user's name may contain any character.
  if (!directory.users.has(username)) assertName(username);
  const role = directory.users.get(username)?.role;
  if (role === undefined) throw new LatticeError('ACCOUNT_NOT_FOUND', `There is no user named ${username}.`);
  return { username, role };
}

async function setPassword(
  admin: AccountAdmin,
  act: 'user.add' | 'user.passwd',
  { acl, ...user }: User & { acl?: Grants },
  options: PasswordOptions & { bridge?: boolean },
  audited: Audited,
): Promise<{ json: unknown; text: string }> {
  const { username, role, scope } = user;
  if (admin.directory.records.get(username)?.['sso'])
    throw new LatticeError('USAGE', `${username} logs in through single sign-on, and has no password here.`);
  const chosen = options.passwordStdin ? await readPassword() : options.password;
  const password = validPassword(chosen ?? generatePassword());
  const passwordHash = await hashPassword(password);
  const details = { username, role, ...(scope && { scope: scopeText(scope) }), ...(acl && auditedGrants(acl)) };
  const added = acl && { acl, bridgeSinceMs: options.bridge ? 0 : undefined, isUnprefixed: options.bridge };
  const change = { role, passwordHash, isRemoved: false, ...added, ...(scope && { scope }) };
  await audited(options.data, { act, details }, async () => {
    const dataDir = resolve(options.data);
    await savePasswordAhead(dataDir, username, {
      password,
      passwordHash,
      updatedMs: admin.directory.updatedMs(username) + 1,
    });
    const { updatedMs } = await admin.write(username, change);
    await updateSavedPasswords(dataDir, username, { password, passwordHash, updatedMs });
  });
  const text = acl
    ? `Added the user ${username} (${accessText(user)}).${grantLines(acl)}`
    : `Changed the password of ${username}.`;
  const isRemote = brokerAddresses(admin.endpoints).urls.some((each) => !isLoopback(hostOf(each)));
  const isTls = mayChangeSite(user) && isRemote && hasCertificates(admin.endpoints);
  const site = isTls ? { ...admin.endpoints, tlsRequired: true } : admin.endpoints;
  const all = options.allUrls ? allUrlsOf(site) : undefined;
  const { url, ca } = brokerAddresses(site);
  const json = { ...user, ...(chosen === undefined && { password }), url, ...(isTls && { ca }), ...all };
  const lines = [
    text,
    chosen === undefined && `Password: ${password}`,
    all && `MQTT: ${url}`,
    all?.wsUrl && `WebSocket: ${all.wsUrl}`,
    all && `HTTP API: ${all.apiUrl}`,
    isTls && 'From another machine, this user needs TLS. For programs, `lattice ca export` prints the CA.',
  ];
  return { json, text: lines.filter(Boolean).join('\n') };
}

/** Printed only on request, since a CA would switch a program's own `url` to TLS. */
function allUrlsOf(endpoints: Endpoints) {
  const [wsUrl] = webSocketUrls(endpoints);
  const api = apiUrls(endpoints).map((url) => (endpoints.tlsRequired ? tlsUrl(url) : url));
  return { ...brokerAddresses(endpoints), wsUrl, apiUrl: api[0], apiUrls: api };
}

export async function userHash(): Promise<number> {
  io().stdout.write(`${await hashPassword(validPassword(await readPassword()))}\n`);
  return EXIT.ok;
}

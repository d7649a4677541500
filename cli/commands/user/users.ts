import { resolve } from 'node:path';
import {
  type Grants,
  hashPassword,
  mayChangeSite,
  type Scope,
  validGrants,
  validPassword,
  validPrefixes,
} from '../../../core/auth/index.ts';
import { io } from '../../../core/base/command/io.ts';
import { printResult, table } from '../../../core/base/command/output.ts';
import { readPassword } from '../../../core/base/command/prompter.ts';
import { EXIT, LatticeError } from '../../../core/base/errors/index.ts';
import { printWarning } from '../../../core/inputs/data-files/index.ts';
import { hostOf, isLoopback, tlsUrl } from '../../../core/net/index.ts';
import { type ListedUser, USERS } from '../../../core/operations/users.ts';
import { assertName } from '../../../core/site/accounts/index.ts';
import { isContext } from '../../../core/site/local-mesh/contexts.ts';
import {
  apiUrls,
  brokerAddresses,
  type Endpoints,
  hasCertificates,
  loadEndpoints,
  saveEndpoints,
  webSocketUrls,
} from '../../../core/site/local-mesh/index.ts';
import { confirmRemoval } from '../../clients/edits.ts';
import { callSite } from '../../clients/gateway-api.ts';
import type { MeshOptions } from '../../clients/site.ts';
import { hasSiteKey, orOffline } from '../../offline/accounts/fallback.ts';
import { type AclOptions, aclChange, grantLines, printAcl } from '../device/acl.ts';
import { accessText, type ScopeOptions, scopeOf, warnOfLocations } from './scope.ts';

interface PasswordOptions extends MeshOptions {
  password?: string | undefined;
  passwordStdin: boolean;
  allUrls?: boolean;
}

type User = { username: string; role: ListedUser['role']; scope?: Scope | undefined };

const OPERATOR_ADVICE =
  "An operator may have kept the site's secrets, as in a backup. To replace them, run on a node: lattice key reset";

export async function userAdd(
  username: string,
  options: PasswordOptions &
    ScopeOptions &
    Partial<Pick<User, 'role'> & Grants> & { bridge?: boolean; prefix?: string[] },
): Promise<number> {
  const [acl, scope] = [{ ...validGrants(options), ...validPrefixes(options.prefix) }, scopeOf(options)];
  assertName(username);
  await warnOfLocations(loadEndpoints(resolve(options.data)), scope);
  const body = {
    username,
    role: options.role,
    scope,
    acl,
    bridge: options.bridge,
    password: await chosenPassword(options),
  };
  const { role, password } = await callSite(options, USERS.add, { body });
  const user = { username, role, scope };
  return printLogin(
    options,
    `Added the user ${username} (${accessText(user)}).${grantLines(acl)}`,
    user,
    body.password ? undefined : password,
  );
}

export async function userSet(
  username: string,
  options: MeshOptions & ScopeOptions & Partial<Pick<User, 'role'>> & { allDevices?: boolean; bridge?: boolean },
): Promise<number> {
  const [scope, { role, bridge, allDevices }] = [scopeOf(options), options];
  if (!(scope || role || allDevices || bridge !== undefined))
    throw new LatticeError('USAGE', 'Give --role, --location, --device, --site, --all-devices or --bridge.');
  if (username === loadEndpoints(resolve(options.data)).username)
    throw new LatticeError('REFUSED_FOR_SAFETY', `The lattice commands log in as ${username}.`);
  const body = { role, scope, bridge, keepScope: !allDevices };
  const user = await callSite(options, USERS.set, { params: paramsOf(username), body });
  await warnOfLocations(loadEndpoints(resolve(options.data)), scope);
  return printResult(options.json, user, `Changed the user ${username} (${accessText(user)}).`);
}

export async function userPasswd(username: string, options: PasswordOptions): Promise<number> {
  const [{ data }, params, chosen] = [options, paramsOf(username), await chosenPassword(options)];
  // The commands log in as `operator`, so a node replaces that password without the login.
  const { password, role, missed } =
    username === 'operator' && hasSiteKey(data)
      ? await (await import('../../offline/accounts/revoke.ts')).resetPassword(data, username, chosen)
      : await orOffline(options, USERS.reset, { params, body: { password: chosen } }, ({ resetPassword }) =>
          resetPassword(data, username, chosen),
        );
  const saved = loadEndpoints(resolve(data));
  if (isContext(data) && saved.username === username) await saveEndpoints(resolve(data), { ...saved, password });
  for (const id of missed)
    printWarning(`${id} did not save the new password for commands on its machine. It gets it when it is online.`);
  return printLogin(options, `Changed the password of ${username}.`, { username, role }, chosen ? undefined : password);
}

export async function userAcl(username: string, options: AclOptions & { prefix?: string[] }): Promise<number> {
  const body = { ...aclChange(options), ...validPrefixes(options.prefix) };
  return printAcl(options, await callSite(options, USERS.acl, { params: paramsOf(username), body }));
}

export async function userList(options: MeshOptions): Promise<number> {
  const listed = await callSite(options, USERS.list, { query: { invited: 'false' } });
  const users = listed.map(({ username, role, scope, prefixes }) => ({ username, role, scope, prefixes }));
  const rows = users.map(({ username, prefixes, ...access }) => [
    username,
    accessText(access) + (prefixes?.length ? `, prefix ${prefixes.join(' ')}` : ''),
  ]);
  return printResult(options.json, users, table(['USER', 'ROLE'], rows));
}

export async function userRemove(username: string, options: MeshOptions & { yes: boolean }): Promise<number> {
  if (username === loadEndpoints(resolve(options.data)).username || username === 'operator') {
    const instead = `To revoke its password, run: lattice user passwd ${username}.`;
    throw new LatticeError('REFUSED_FOR_SAFETY', `The lattice commands log in as ${username}. ${instead}`);
  }
  const remove = (dryRun: boolean) =>
    orOffline(
      options,
      USERS.remove,
      { params: paramsOf(username), query: { dryRun: String(dryRun) } },
      ({ removeUser }) => removeUser(options.data, username, dryRun),
    );
  if (!options.yes) await remove(true);
  await confirmRemoval(username, options.yes);
  const { role } = await remove(false);
  const advice = role === 'operator' ? ` Their board links and contacts have stopped working.\n${OPERATOR_ADVICE}` : '';
  return printResult(options.json, { username, isRemoved: true }, `Removed the user ${username}.${advice}`);
}

/** An imported user's name may have any character. Throws USAGE for one that cannot be part of a URL. */
function paramsOf(username: string): { username: string } {
  if (/^\.{0,2}$|^.{257}/su.test(username)) assertName(username);
  return { username };
}

async function chosenPassword({ password, passwordStdin }: PasswordOptions): Promise<string | undefined> {
  const chosen = passwordStdin ? await readPassword() : password;
  return chosen === undefined ? undefined : validPassword(chosen);
}

/** `password` is undefined if the user chose it. */
function printLogin(options: PasswordOptions, headline: string, user: User, password: string | undefined): number {
  const endpoints = loadEndpoints(resolve(options.data));
  const isRemote = brokerAddresses(endpoints).urls.some((each) => !isLoopback(hostOf(each)));
  const isTls = mayChangeSite(user) && isRemote && hasCertificates(endpoints);
  const site = isTls ? { ...endpoints, tlsRequired: true } : endpoints;
  const all = options.allUrls ? allUrlsOf(site) : undefined;
  const { url, ca } = brokerAddresses(site);
  const lines = [
    headline,
    password && `Password: ${password}`,
    all && `MQTT: ${url}`,
    all?.wsUrl && `WebSocket: ${all.wsUrl}`,
    all && `HTTP API: ${all.apiUrl}`,
    isTls && 'From another machine, this user needs TLS. For programs, `lattice ca export` prints the CA.',
  ];
  return printResult(
    options.json,
    { ...user, password, url, ...(isTls && { ca }), ...all },
    lines.filter(Boolean).join('\n'),
  );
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

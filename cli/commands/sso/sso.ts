import { resolve } from 'node:path';
import { scopeText } from '../../../core/auth/index.ts';
import { printResult, table } from '../../../core/base/command/output.ts';
import { readPassword } from '../../../core/base/command/prompter.ts';
import { groupsText, newestFirst } from '../../../core/operations/sso.text.ts';
import { SSO, type SsoLogin, type SsoView } from '../../../core/operations/sso.ts';
import { loadEndpoints } from '../../../core/site/local-mesh/index.ts';
import { confirmRemoval } from '../../clients/edits.ts';
import { callSite } from '../../clients/gateway-api.ts';
import { type ScopeOptions, scopeOf } from '../user/scope.ts';

type Options = { data: string; json: boolean };
type SetOptions = Options & { clientId: string; clientSecretStdin: boolean; name: string; groupsClaim: string };
type AllowOptions = Options & { role: SsoView['groups'][number]['role'] } & ScopeOptions;

export async function show(options: Options): Promise<number> {
  const view = await callSite(options, SSO.show);
  // Asks every gateway, since each remembers only the logins that it handled. A gateway that is down or too old contributes none.
  const { gateways } = loadEndpoints(resolve(options.data));
  const logins = await Promise.all(gateways.map((at) => callSite(options, SSO.logins, { at }).catch(() => [])));
  return print(options, { ...view, logins: newestFirst(logins.flat()) });
}

export async function set(issuer: string, options: SetOptions): Promise<number> {
  const { clientId, name, groupsClaim } = options;
  const clientSecret = options.clientSecretStdin ? await readPassword() : undefined;
  const body = { issuer, clientId, clientSecret, name, groupsClaim };
  return print(options, await callSite(options, SSO.set, { body }));
}

export async function allow(group: string, options: AllowOptions): Promise<number> {
  const body = { group, role: options.role, scope: scopeOf(options) };
  return print(options, await callSite(options, SSO.allow, { body }));
}

export const disallow = async (group: string, options: Options) =>
  print(options, await callSite(options, SSO.disallow, { body: { group } }));

export async function readmit(username: string, options: Options): Promise<number> {
  await callSite(options, SSO.readmit, { body: { username } });
  return printResult(options.json, { username }, `${username} may log in again.`);
}

export async function remove(options: Options & { yes: boolean }): Promise<number> {
  await confirmRemoval('single sign-on', options.yes);
  return print(options, await callSite(options, SSO.remove));
}

function print({ json }: Options, view: SsoView & { logins?: SsoLogin[] }): number {
  const { provider, groups, redirectUri = 'none; run `lattice site set --public-url URL`' } = view;
  const rows = groups.map(({ group, role, scope }) => [group, role, scopeText(scope)]);
  const lines = [
    `Provider      ${provider ? `${provider.issuer}, client ${provider.clientId}` : 'none'}`,
    `Redirect URI  ${redirectUri}\n`,
    rows.length > 0 ? table(['GROUP', 'ROLE', 'SEES'], rows) : 'No group may log in; see `lattice sso allow`.',
    ...(view.logins ?? []).flatMap((login) => [
      `\n${new Date(login.atMs).toISOString()}  ${login.name ?? 'Last error'}\n  ${login.result}`,
      ...(login.groups ? [`  ${groupsText(login)}`] : []),
    ]),
  ];
  return printResult(json, view, lines.join('\n'));
}

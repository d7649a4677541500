import { scopeText } from '../../../core/auth/index.ts';
import { printResult, table } from '../../../core/command/output.ts';
import { readPassword } from '../../../core/command/prompter.ts';
import { SSO, type SsoView } from '../../../core/operations/sso.ts';
import { confirmRemoval } from '../../clients/account-admin.ts';
import { callSite } from '../../clients/gateway-api.ts';
import { type ScopeOptions, scopeOf } from '../user/scope.ts';

type Options = { data: string; json: boolean };
type SetOptions = Options & { clientId: string; clientSecretStdin: boolean; name: string; groupsClaim: string };
type AllowOptions = Options & { role: SsoView['groups'][number]['role'] } & ScopeOptions;

export const show = async (options: Options) => print(options, await callSite(options, SSO.show));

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

function print({ json }: Options, view: SsoView): number {
  const { provider, groups, redirectUri = 'none; run `lattice site set --public-url URL`' } = view;
  const rows = groups.map(({ group, role, scope }) => [group, role, scopeText(scope)]);
  const lines = [
    `Provider      ${provider ? `${provider.issuer}, client ${provider.clientId}` : 'none'}`,
    `Redirect URI  ${redirectUri}\n`,
    rows.length > 0 ? table(['GROUP', 'ROLE', 'SEES'], rows) : 'No group may log in; see `lattice sso allow`.',
  ];
  return printResult(json, view, lines.join('\n'));
}

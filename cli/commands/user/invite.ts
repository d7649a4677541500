import { resolve } from 'node:path';
import { EXIT } from '../../../core/errors/index.ts';
import { callGateways } from '../../../core/gateway-client/index.ts';
import { loadEndpoints } from '../../../core/local-mesh/index.ts';
import { SETTINGS } from '../../../core/operations/settings.ts';
import { USERS } from '../../../core/operations/users.ts';
import type { AccountOptions } from '../../clients/account-admin.ts';
import { accessText, type ScopeOptions, scopeOf, warnOfLocations } from './scope.ts';

type Options = AccountOptions & ScopeOptions & { role: 'operator' | 'staff' | 'reader'; withdraw?: boolean };

export async function userInvite(username: string, options: Options): Promise<number> {
  const endpoints = loadEndpoints(resolve(options.data));
  const print = (json: object, text: string): number => {
    process.stdout.write(`${options.json ? JSON.stringify(json) : text}\n`);
    return EXIT.ok;
  };
  if (options.withdraw) {
    await callGateways(endpoints, USERS.withdraw, { params: { username } });
    return print({ username, isWithdrawn: true }, `Withdrew the invitation of ${username}.`);
  }
  const body = { username, role: options.role, scope: scopeOf(options) };
  const { publicUrl = URL.parse(endpoints.console)?.origin } = (await callGateways(endpoints, SETTINGS.get)).settings;
  const { path, expiresMs } = await callGateways(endpoints, USERS.invite, { body });
  await warnOfLocations(endpoints, body.scope);
  const url = (publicUrl ?? '') + path;
  const text = `Send this link to ${username} (${accessText(body)}). It works once, within 7 days.\n${url}`;
  const note = "\nPut the console's address before it, or set one with `lattice site set --public-url`.";
  return print({ ...body, url, expiresMs }, publicUrl ? text : text + note);
}

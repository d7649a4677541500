import { resolve } from 'node:path';
import { printResult } from '../../../core/base/command/output.ts';
import { callGateways } from '../../../core/clients/gateway-client/index.ts';
import { linkBase } from '../../../core/net/index.ts';
import { SETTINGS } from '../../../core/operations/settings.ts';
import { SITE } from '../../../core/operations/site.ts';
import { USERS } from '../../../core/operations/users.ts';
import { loadEndpoints } from '../../../core/site/local-mesh/index.ts';
import type { MeshOptions } from '../../clients/site.ts';
import { accessText, type ScopeOptions, scopeOf, warnOfLocations } from './scope.ts';

type Options = MeshOptions & ScopeOptions & { role: 'operator' | 'staff' | 'reader'; withdraw?: boolean };

export async function userInvite(username: string, options: Options): Promise<number> {
  const endpoints = loadEndpoints(resolve(options.data));
  if (options.withdraw) {
    await callGateways(endpoints, USERS.withdraw, { params: { username } });
    return printResult(options.json, { username, isWithdrawn: true }, `Withdrew the invitation of ${username}.`);
  }
  const body = { username, role: options.role, scope: scopeOf(options) };
  const { settings } = await callGateways(endpoints, SETTINGS.get);
  const publicUrl = linkBase(settings.publicUrl, (await callGateways(endpoints, SITE.describe)).consoleUrl);
  const { path, expiresMs } = await callGateways(endpoints, USERS.invite, { body });
  await warnOfLocations(endpoints, body.scope);
  const url = (publicUrl ?? '') + path;
  const text = `Send this link to ${username} (${accessText(body)}). It works once, within 7 days.\n${url}`;
  const note = "\nPut the console's address before it, or set one with `lattice site set --public-url`.";
  return printResult(options.json, { ...body, url, expiresMs }, publicUrl ? text : text + note);
}

/* Changes accounts straight at the brokers, with the data folder's site key and the gateway's own functions. */

import { join, resolve } from 'node:path';
import type { MqttClient } from 'mqtt';
import { z } from 'zod';
import { AccountDirectory, accountSchema, type ConfiguredAccount } from '../../../core/auth/index.ts';
import { io } from '../../../core/base/command/io.ts';
import { loadConfig } from '../../../core/base/config/index.ts';
import { codeOf, LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import { systemClock } from '../../../core/base/time/index.ts';
import { checkVersion, gatewayRequest } from '../../../core/clients/gateway-client/index.ts';
import type { AccountEditor, AccountSelection } from '../../../core/site/accounts/index.ts';
import { applyAccountMessage, cachesOfMesh } from '../../../core/site/accounts/index.ts';
import {
  accountsOf,
  type Endpoints,
  loadEndpoints,
  type MeshSecrets,
  readSecrets,
  readSettings,
} from '../../../core/site/local-mesh/index.ts';
import { adminAccount } from '../../../gateway/admin/accounts.ts';
import { BrokerAccounts } from '../../../gateway/admin/devices.ts';
import { connectionLost, connectToBroker } from '../../clients/mqtt.ts';

/** Runs `work` on the selected accounts, or on all. Throws UNREACHABLE when no broker is online. */
export async function editAccounts<T>(
  data: string,
  work: (editor: AccountEditor, clients: MqttClient[]) => Promise<T>,
  selection?: AccountSelection,
): Promise<T> {
  const site = siteIn(data);
  return atBrokers({ ...loadEndpoints(resolve(data)), ...adminAccount(site.siteKey) }, async (clients) => {
    const editor = new BrokerAccounts(site, clients, systemClock);
    await editor.open(selection);
    return work(editor, clients);
  });
}

/** The names that users have. While the site is down, the accounts that it has saved are checked. */
export async function usersAmong(data: string, names: readonly string[]): Promise<string[]> {
  const { users } = await editAccounts(data, async ({ directory }) => directory, { names }).catch(() => {
    const site = siteIn(data);
    const scope = { ...site, directory: new AccountDirectory(site.accounts) };
    for (const cache of cachesOfMesh(resolve(data)))
      if (typeof cache !== 'string') for (const message of cache) applyAccountMessage(scope, ...message, true);
    return scope.directory;
  });
  return names.filter((name) => users.has(name));
}

function siteIn(data: string) {
  const dataDir = resolve(data);
  const [endpoints, secrets] = [loadEndpoints(dataDir), readSecrets(dataDir)];
  if (secrets === undefined) throw new LatticeError('CONFIG_UNREADABLE', `${dataDir} has no secrets.json.`);
  return { ...secrets, site: endpoints.site, accounts: configuredAccounts(dataDir, endpoints, secrets) };
}

/** Connects to every broker that is online, so that a change does not wait for a link. */
async function atBrokers<T>(endpoints: Endpoints, work: (clients: MqttClient[]) => Promise<T>): Promise<T> {
  const results = await Promise.allSettled(endpoints.brokers.map((broker) => connectToBroker(endpoints, broker)));
  const clients = results.flatMap((result) => (result.status === 'fulfilled' ? result.value : []));
  try {
    for (const { reason } of results.filter((result) => result.status === 'rejected')) {
      if (clients.length === 0) {
        // A broker that is too old refuses the admin's login as if its password were wrong.
        if (codeOf(reason) === 'AUTH_FAILED')
          await Promise.all(endpoints.gateways.map(({ http }) => refuseIfTooOld(http)));
        throw reason;
      }
      io().stderr.write(`A broker is offline and gets account changes when its link is back. ${messageOf(reason)}\n`);
    }
    return await Promise.race([work(clients), ...clients.map(connectionLost)]);
  } finally {
    for (const client of clients) client.end();
  }
}

/** Rejects with VERSION_MISMATCH. A gateway that does not respond proves nothing. */
function refuseIfTooOld(gateway: string): Promise<void> {
  return gatewayRequest(`${gateway}/health`, { timeoutMs: 5_000 }).then(checkVersion, () => {});
}

/** The users in the brokers' configuration. `serve` writes no configuration files. */
function configuredAccounts(dataDir: string, { brokers, nodes }: Endpoints, secrets: MeshSecrets): ConfiguredAccount[] {
  const schema = z.object({ accounts: z.array(accountSchema) });
  if (nodes === undefined) return loadConfig(join(dataDir, 'config', `${brokers[0]?.id}.yaml`), schema).accounts;
  return schema.safeParse(readSettings(dataDir)['broker']).data?.accounts ?? accountsOf(secrets);
}

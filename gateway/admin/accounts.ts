import type { MqttClient } from 'mqtt';
import {
  AccountDirectory,
  type AccountRecord,
  ADMIN_USERNAME,
  type ConfiguredAccount,
  loginPassword,
} from '../../core/auth/index.ts';
import { LatticeError } from '../../core/base/errors/index.ts';
import type { Output } from '../../core/clients/gateway-client/index.ts';
import { BrokerConnector, type BrokerConnectorOptions } from '../../core/net/mqtt/index.ts';
import type { TlsConfig } from '../../core/net/tls/index.ts';
import type { ADMIN } from '../../core/operations/admin.ts';
import { type AccountSelection, readKeyUse, readSelected, writeAccounts } from '../../core/site/accounts/index.ts';

const CONNECT_TIMEOUT_MS = 3_000;

export interface AccountSite {
  site: string;
  siteKey: string;
  tls?: TlsConfig | undefined;
  accounts: ConfiguredAccount[];
  brokers: BrokerConnectorOptions['brokers'];
  warn?: (warning: string) => unknown;
}

/** Lists the accounts as the brokers have them, since the gateway's own copy can lag behind a change. */
export async function listAccounts(
  site: AccountSite,
  selection?: AccountSelection,
): Promise<Output<typeof ADMIN.accounts, 'response'>> {
  const directory = new AccountDirectory(site.accounts);
  await withBrokers(site, (clients) =>
    Promise.all(clients.map((client) => readSelected(client, { ...site, directory }, selection))),
  );
  return { configured: site.accounts, records: [...directory.records], lockOuts: [...directory.lockOuts] };
}

/** The id of the site key that each device last logged in with. Brokers replicate this, so one broker is enough. */
export function listKeyUse(site: AccountSite): Promise<[string, string][]> {
  return withBrokers(site, ([client]) => readKeyUse(client as MqttClient, site.site));
}

export function changeAccount(site: AccountSite, name: string, record: AccountRecord): Promise<void> {
  return withBrokers(site, (clients) => writeAccounts(clients, site, [[name, record]]));
}

export function adminAccount(siteKey: string): { username: string; password: string } {
  return { username: ADMIN_USERNAME, password: loginPassword(siteKey, 'operator', ADMIN_USERNAME) };
}

/** Runs `work` with a client for every online broker. Rejects with UNREACHABLE if there is none, or one disconnects. */
export async function withBrokers<T>(site: AccountSite, work: (clients: MqttClient[]) => Promise<T>): Promise<T> {
  const login = { ...adminAccount(site.siteKey), connectTimeout: CONNECT_TIMEOUT_MS, keepalive: 10 };
  const accepted = await new BrokerConnector(site).connectAll(login).catch(() => []);
  const clients = accepted.filter(({ connected }) => connected);
  if (clients.length === 0) throw new LatticeError('UNREACHABLE', 'The gateway cannot reach a broker.');
  if (clients.length < site.brokers.length)
    site.warn?.('A broker is offline and gets account changes when its link is back.');
  const disconnected = new Promise<never>((_resolve, reject) => {
    for (const client of clients)
      client.once('close', () => reject(new LatticeError('UNREACHABLE', 'A broker closed the connection.')));
  });
  try {
    return await Promise.race([work(clients), disconnected]);
  } finally {
    for (const client of clients) client.end(true);
  }
}

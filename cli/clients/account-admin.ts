import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { z } from 'zod';
import {
  AccountEditor,
  type AccountSelection,
  applyAccountMessage,
  cachesOfMesh,
  readSelected,
  writeAccounts,
} from '../../core/accounts/index.ts';
import { type Account, AccountDirectory, type AccountRecord, accountSchema } from '../../core/auth/index.ts';
import { io } from '../../core/command/io.ts';
import { loadConfig } from '../../core/config/index.ts';
import { codeOf, EXIT, LatticeError, messageOf } from '../../core/errors/index.ts';
import { callGateways, checkVersion, gatewayRequest } from '../../core/gateway-client/index.ts';
import {
  accountsOf,
  type Endpoints,
  loadEndpoints,
  type MeshSecrets,
  readSecrets,
  readSettings,
} from '../../core/local-mesh/index.ts';
import { ADMIN } from '../../core/operations/admin.ts';
import { systemClock } from '../../core/time/index.ts';
import { adminAccount } from '../../gateway/admin/accounts.ts';
import { publishBuiltInUsers } from '../../gateway/admin/built-in-users.ts';
import { isContext } from './contexts.ts';
import { ownNameIn, renamedDevices } from './device-names.ts';
import { connectionLost, connectToBroker } from './mqtt.ts';
import type { SiteKeys } from './site-keys.ts';
import { siteKeysOf } from './site-keys.ts';

const NAMES_IN_URL_MAX = 100;

export interface AccountOptions {
  data: string;
  json: boolean;
}

/** Reads and writes a mesh's account records at every broker that is online, so a change does not wait for a link. */
export class AccountAdmin extends AccountEditor {
  readonly endpoints: Endpoints;
  readonly keys: SiteKeys;
  /** Undefined in a login context, where a gateway reads and writes the records. */
  readonly #siteKey: string | undefined;
  #isConfigured = false;

  private constructor(dataDir: string) {
    const endpoints = loadEndpoints(dataDir);
    super(endpoints.site, systemClock);
    this.endpoints = endpoints;
    if (isContext(dataDir)) {
      this.keys = siteKeysOf(dataDir);
      return;
    }
    const secrets = readSecrets(dataDir);
    if (secrets === undefined) throw new LatticeError('CONFIG_UNREADABLE', `${dataDir} has no secrets.json.`);
    this.#siteKey = secrets.siteKey;
    this.keys = siteKeysOf(dataDir);
    this.directory = new AccountDirectory(configuredAccounts(dataDir, this.endpoints, secrets));
  }

  /** Runs a command on the selected accounts, or on all, and prints its result. Throws UNREACHABLE when no broker is online. */
  static async run(
    options: AccountOptions,
    command: (admin: AccountAdmin) => Promise<{ json: unknown; text: string }>,
    selection?: AccountSelection,
  ): Promise<number> {
    const { json, text } = await AccountAdmin.use(options.data, command, selection);
    io().stdout.write(`${options.json ? JSON.stringify(json) : text}\n`);
    return EXIT.ok;
  }

  /** Like `run`, without the output. */
  static async use<T>(
    data: string,
    action: (admin: AccountAdmin) => Promise<T>,
    selection?: AccountSelection,
  ): Promise<T> {
    const admin = new AccountAdmin(resolve(data));
    try {
      await admin.#connect();
      await admin.open(selection);
      return await action(admin);
    } finally {
      for (const client of admin.clients) client.end();
    }
  }

  /**
   * Throws ACCOUNT_EXISTS if a user has one of the names, or a renamed device does. A device of that name may exist. While the mesh
   * is down, its saved accounts are checked.
   */
  static async assertDeviceNames(data: string, names: readonly string[]): Promise<void> {
    const dataDir = resolve(data);
    if (!isContext(dataDir) && !existsSync(join(dataDir, 'mesh.json'))) return;
    const { directory, endpoints } = await AccountAdmin.use(data, async (admin) => admin, { names }).catch(
      (error: unknown) => {
        if (isContext(dataDir)) throw error;
        const admin = new AccountAdmin(dataDir);
        const scope = { ...readSecrets(dataDir), site: admin.site, directory: admin.directory };
        for (const cache of cachesOfMesh(dataDir))
          if (typeof cache !== 'string') for (const message of cache) applyAccountMessage(scope, ...message, true);
        return admin;
      },
    );
    const renamed = await renamedDevices(endpoints);
    for (const name of names) {
      const own = ownNameIn(renamed, name);
      const holder = directory.users.has(name) ? `There is a user named ${name}` : `${own} has been renamed to ${name}`;
      if (directory.users.has(name) || own !== name)
        throw new LatticeError('ACCOUNT_EXISTS', `${holder}.`, {
          remedy: own === name ? 'Give the device another name.' : `To replace it, use --name ${name} --reprovision.`,
        });
    }
  }

  /** Puts the passwords of secrets.json in force; see publishBuiltInUsers. */
  publishPasswords(secrets: MeshSecrets): Promise<void> {
    return Promise.race([
      publishBuiltInUsers(this.clients, { site: this.site, siteKey: secrets.siteKey }, secrets),
      ...this.disconnects,
    ]);
  }

  protected save(name: string, record: AccountRecord): Promise<unknown> {
    const siteKey = this.#siteKey;
    // Does not race against `disconnects`: brokers disconnect a user who changes their own password, but the write succeeds.
    if (siteKey === undefined) return callGateways(this.endpoints, ADMIN.writeAccount, { body: { name, record } });
    return this.saveAll([[name, record]]);
  }

  protected override saveAll(records: [string, AccountRecord][]): Promise<void> {
    const siteKey = this.#siteKey;
    if (siteKey === undefined) return super.saveAll(records);
    return Promise.race([writeAccounts(this.clients, { site: this.site, siteKey }, records), ...this.disconnects]);
  }

  async #connect(): Promise<void> {
    const { endpoints } = this;
    const account = this.#siteKey === undefined ? {} : adminAccount(this.#siteKey);
    const results = await Promise.allSettled(
      endpoints.brokers.map((broker) => connectToBroker({ ...endpoints, ...account }, broker)),
    );
    this.clients = results.filter((result) => result.status === 'fulfilled').map(({ value }) => value);
    this.disconnects = this.clients.map(connectionLost);
    for (const { reason } of results.filter((result) => result.status === 'rejected')) {
      if (this.clients.length === 0) {
        // A broker that is too old refuses the admin's login as if its password were wrong.
        if (codeOf(reason) === 'AUTH_FAILED')
          await Promise.all(endpoints.gateways.map(({ http }) => refuseIfTooOld(http)));
        throw reason;
      }
      io().stderr.write(`A broker is offline and gets account changes when its link is back. ${messageOf(reason)}\n`);
    }
  }

  protected override async read(selection: AccountSelection | undefined): Promise<void> {
    const { endpoints, site } = this;
    const siteKey = this.#siteKey;
    if (siteKey !== undefined) {
      await this.atEach((client) => readSelected(client, { site, siteKey, directory: this.directory }, selection));
      return;
    }
    const { names = [], groups = [] } = selection ?? {};
    // The empty name keeps a selection of nothing from reading everything.
    const query = selection && names.length <= NAMES_IN_URL_MAX ? { names: ['', ...names], groups: [...groups] } : {};
    const { configured, records, lockOuts } = await callGateways(endpoints, ADMIN.accounts, { query });
    if (!this.#isConfigured) this.directory = new AccountDirectory(configured);
    this.#isConfigured = true;
    for (const [name, record] of records) this.directory.setRecord(name, record);
    for (const [device, issuedSince] of lockOuts) this.directory.setLockOut(device, issuedSince);
  }
}

/** Rejects with VERSION_MISMATCH. A gateway that does not respond proves nothing. */
function refuseIfTooOld(gateway: string): Promise<void> {
  return gatewayRequest(`${gateway}/health`, { timeoutMs: 5_000 }).then(checkVersion, () => {});
}

/** The users in the brokers' configuration. `serve` writes no configuration files. */
function configuredAccounts(dataDir: string, { brokers, nodes }: Endpoints, secrets: MeshSecrets): Account[] {
  const schema = z.object({ accounts: z.array(accountSchema) });
  if (nodes === undefined) return loadConfig(join(dataDir, 'config', `${brokers[0]?.id}.yaml`), schema).accounts;
  return schema.safeParse(readSettings(dataDir)['broker']).data?.accounts ?? accountsOf(secrets);
}

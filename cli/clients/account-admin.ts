import { join, resolve } from 'node:path';
import type { MqttClient } from 'mqtt';
import { z } from 'zod';
import { readAccounts, readRetained, writeAccount } from '../../core/accounts/index.ts';
import {
  type Account,
  AccountDirectory,
  type AccountRecord,
  accountSchema,
  type Grants,
  grantsSchema,
  isProcessName,
  mergeGrants,
} from '../../core/auth/index.ts';
import { TerminalPrompter } from '../../core/command/prompter.ts';
import { loadConfig } from '../../core/config/index.ts';
import { EXIT, LatticeError, messageOf } from '../../core/errors/index.ts';
import {
  accountsOf,
  type Endpoints,
  loadEndpoints,
  type MeshSecrets,
  readSecrets,
  readSettings,
} from '../../core/local-mesh/index.ts';
import { isMeshName, isProbe } from '../../core/protocol/index.ts';
import { systemClock } from '../../core/time/index.ts';
import { accountListSchema, adminAccount } from '../../gateway/admin/accounts.ts';
import type { SiteKeys } from '../../gateway/admin/site-keys.ts';
import { askGateways } from './ask-gateways.ts';
import { isContext } from './contexts.ts';
import { connectionLost, connectToBroker } from './mqtt.ts';
import { siteKeysOf } from './site-keys.ts';

export interface AccountOptions {
  data: string;
  json: boolean;
}

/** Reads and writes a mesh's account records at every broker that is online, so a change does not wait for a link. */
export class AccountAdmin {
  readonly endpoints: Endpoints;
  readonly keys: SiteKeys;
  directory = new AccountDirectory([]);
  /** Undefined in a login context, where a gateway reads and writes the records. */
  readonly #siteKey: string | undefined;
  #clients: MqttClient[] = [];
  #disconnects: Promise<never>[] = [];

  private constructor(dataDir: string) {
    this.endpoints = loadEndpoints(dataDir);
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

  /** Runs a command and prints its result as JSON or text. Throws UNREACHABLE when no broker is online. */
  static async run(
    options: AccountOptions,
    command: (admin: AccountAdmin) => Promise<{ json: unknown; text: string }>,
  ): Promise<number> {
    const admin = new AccountAdmin(resolve(options.data));
    try {
      await admin.#connect();
      await admin.#load();
      const { json, text } = await command(admin);
      process.stdout.write(`${options.json ? JSON.stringify(json) : text}\n`);
      return EXIT.ok;
    } finally {
      for (const client of admin.#clients) client.end();
    }
  }

  /** Throws USAGE for an invalid or reserved name, ACCOUNT_EXISTS for one in use. */
  assertAvailable(name: string): void {
    assertName(name);
    if (isReservedName(name)) {
      throw new LatticeError('USAGE', `The name ${name} is reserved for the mesh's own processes.`);
    }
    if (this.directory.users.has(name)) throw new LatticeError('ACCOUNT_EXISTS', `There is a user named ${name}.`);
    if (this.directory.records.get(name)?.isRemoved === false) {
      throw new LatticeError('ACCOUNT_EXISTS', `There is a device named ${name}.`);
    }
  }

  /** The decoded devices of the account `hub` are named `hub.NAME`, so no device account may have such a name. Throws USAGE. */
  #assertSeparate(name: string, record: AccountRecord): void {
    const check = (hub: string, { acl }: AccountRecord, device: string, { role }: AccountRecord): void => {
      if (role !== 'device' || !acl?.publish?.length || !device.startsWith(`${hub}.`)) return;
      throw new LatticeError(
        'USAGE',
        `The account ${hub} could write as the device ${device}. Give one of them another name.`,
      );
    };
    for (const [otherName, other] of this.directory.records) {
      if (other.isRemoved) continue;
      check(name, record, otherName, other);
      check(otherName, other, name, record);
    }
  }

  /** Merges the change into the account's record, and resolves once that is durable at every online broker. */
  async write(
    name: string,
    change: Partial<AccountRecord> & Pick<AccountRecord, 'role' | 'isRemoved'>,
  ): Promise<AccountRecord> {
    const updatedMs = Math.max(Math.round(systemClock.wallMs()), this.directory.updatedMs(name) + 1);
    const record = { ...this.directory.records.get(name), ...change, updatedMs };
    // A later account of the same name inherits no permissions.
    if (record.isRemoved) Object.assign(record, { acl: undefined, isImported: undefined });
    else if (change.acl !== undefined || this.directory.records.get(name)?.isRemoved !== false)
      this.#assertSeparate(name, record);
    const siteKey = this.#siteKey;
    const { site } = this.endpoints;
    if (siteKey === undefined) await askGateways(this.endpoints, '/v1/admin/accounts', { name, record });
    else await Promise.race([writeAccount(this.#clients, { site, siteKey }, name, record), ...this.#disconnects]);
    return record;
  }

  async publish(topic: string, payload: Buffer | string, retain: boolean): Promise<void> {
    await this.#atEach((client) => client.publishAsync(topic, payload, { qos: 1, retain }));
  }

  /** The matching retained messages of each online broker. */
  retained(filters: readonly string[]): Promise<Map<string, Buffer>[]> {
    return this.#atEach((client) => readRetained(client, filters));
  }

  #atEach<T>(request: (client: MqttClient) => Promise<T>): Promise<T[]> {
    return Promise.race([Promise.all(this.#clients.map(request)), ...this.#disconnects]);
  }

  async #connect(): Promise<void> {
    const { endpoints } = this;
    const account = this.#siteKey === undefined ? {} : adminAccount(this.#siteKey);
    const results = await Promise.allSettled(
      endpoints.brokers.map((broker) => connectToBroker({ ...endpoints, ...account }, broker)),
    );
    this.#clients = results.filter((result) => result.status === 'fulfilled').map(({ value }) => value);
    this.#disconnects = this.#clients.map(connectionLost);
    for (const { reason } of results.filter((result) => result.status === 'rejected')) {
      if (this.#clients.length === 0) throw reason;
      process.stderr.write(
        `A broker is offline and gets account changes when its link is back. ${messageOf(reason)}\n`,
      );
    }
  }

  async #load(): Promise<void> {
    const { endpoints, directory } = this;
    const siteKey = this.#siteKey;
    if (siteKey !== undefined) {
      await this.#atEach((client) => readAccounts(client, { site: endpoints.site, siteKey, directory }));
      return;
    }
    const { configured, records, lockOuts } = accountListSchema.parse(
      await askGateways(endpoints, '/v1/admin/accounts'),
    );
    this.directory = new AccountDirectory(configured);
    for (const [name, record] of records) this.directory.setRecord(name, record);
    for (const [device, issuedSince] of lockOuts) this.directory.setLockOut(device, issuedSince);
  }
}

export function isReservedName(name: string): boolean {
  return isProcessName(name) || isProbe(name);
}

/** The users in the brokers' configuration. `serve` writes no configuration files. */
function configuredAccounts(dataDir: string, { brokers, nodes }: Endpoints, secrets: MeshSecrets): Account[] {
  const schema = z.object({ accounts: z.array(accountSchema) });
  if (nodes === undefined) return loadConfig(join(dataDir, 'config', `${brokers[0]?.id}.yaml`), schema).accounts;
  return schema.safeParse(readSettings(dataDir)['broker']).data?.accounts ?? accountsOf(secrets);
}

/** Throws USAGE. Names become topic levels, URL path segments and command arguments. */
export function assertName(name: string): void {
  if (isMeshName(name) && !/^\.+$/.test(name)) return;
  throw new LatticeError(
    'USAGE',
    `${JSON.stringify(name)} is not a valid name: use 1 to 64 ASCII letters, digits, dots, dashes and underscores (not only dots).`,
  );
}

/** The union of the ACLs. Throws USAGE for an invalid filter, or too many. */
export function validGrants(...all: Parameters<typeof mergeGrants>): Grants {
  const grants = mergeGrants(...all);
  const issue = grantsSchema.safeParse(grants).error?.issues[0];
  if (issue === undefined) return grants;
  const [key, index] = issue.path as [keyof Grants, number?];
  const subject = index === undefined ? 'list:' : `filter ${JSON.stringify(grants[key][index])}`;
  throw new LatticeError('USAGE', `The ${key} ${subject} ${issue.message}.`);
}

/** Asks on the terminal unless --yes was given. Throws REFUSED_FOR_SAFETY. */
export async function confirmRemoval(name: string, yes: boolean): Promise<void> {
  if (yes) return;
  const prompter = new TerminalPrompter();
  const question = `Remove ${name} and close its connections? [y/N] `;
  const answer = process.stdin.isTTY ? await prompter.ask(question).finally(() => prompter.close()) : '';
  if (!/^y(es)?$/i.test(answer))
    throw new LatticeError('REFUSED_FOR_SAFETY', `${name} was not removed; confirm with --yes.`);
}

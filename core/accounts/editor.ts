import type { MqttClient } from 'mqtt';
import {
  type AccountChange,
  AccountDirectory,
  type AccountRecord,
  assertUnreserved,
  changedRecord,
} from '../auth/index.ts';
import { LatticeError } from '../errors/index.ts';
import { isMeshName } from '../protocol/index.ts';
import type { Clock } from '../time/index.ts';
import { readRetainedOnce } from './retained.ts';

/** The rules for changing a site's accounts, for commands and gateways. A subclass connects, and loads and saves the records. */
export abstract class AccountEditor {
  readonly site: string;
  readonly clock: Clock;
  directory = new AccountDirectory([]);
  /** One client for each online broker. */
  protected clients: MqttClient[] = [];
  /** Each rejects when its client's connection is lost. */
  protected disconnects: Promise<never>[] = [];
  readonly #openedMs: number;

  constructor(site: string, clock: Clock) {
    this.site = site;
    this.clock = clock;
    this.#openedMs = clock.wallMs();
  }

  protected abstract save(name: string, record: AccountRecord): Promise<unknown>;

  protected async saveAll(records: [string, AccountRecord][]): Promise<void> {
    for (const [name, record] of records) await this.save(name, record);
  }

  /** Throws USAGE for an invalid or reserved name, ACCOUNT_EXISTS for one in use. */
  assertAvailable(name: string): void {
    assertName(name);
    assertUnreserved(name);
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
  async write(name: string, change: AccountChange): Promise<AccountRecord> {
    const record = this.#changed(name, change);
    await this.save(name, record);
    return record;
  }

  async writeAll(changes: readonly [string, AccountChange][]): Promise<void> {
    if (changes.length > 0) await this.saveAll(changes.map(([name, change]) => [name, this.#changed(name, change)]));
  }

  #changed(name: string, change: AccountChange): AccountRecord {
    // An edit is dated to when this editor opened, so that it loses to a change made since then.
    const isEdit = !change.isRemoved && this.directory.records.get(name)?.isRemoved === false;
    const atMs = isEdit ? this.#openedMs : this.clock.wallMs();
    const updatedMs = Math.max(Math.round(atMs), this.directory.updatedMs(name) + 1);
    const record = changedRecord(name, this.directory.basisOf(name), { ...change, updatedMs });
    // Clear a removed account's ACL, so that a later account of the same name inherits no permissions.
    if (record.isRemoved)
      Object.assign(record, { acl: undefined, isImported: undefined, isUnprefixed: undefined, poll: undefined });
    else if (change.acl !== undefined || this.directory.records.get(name)?.isRemoved !== false)
      this.#assertSeparate(name, record);
    return record;
  }

  async publish(topic: string, payload: Buffer | string, retain: boolean): Promise<void> {
    await this.atEach((client) => client.publishAsync(topic, payload, { qos: 1, retain }));
  }

  /** The matching retained messages of each online broker. */
  retained(filters: readonly string[]): Promise<Map<string, Buffer>[]> {
    return this.atEach((client) => readRetainedOnce(client, filters));
  }

  protected atEach<T>(request: (client: MqttClient) => Promise<T>): Promise<T[]> {
    return Promise.race([Promise.all(this.clients.map(request)), ...this.disconnects]);
  }
}

/** Throws USAGE. Names become topic levels, URL path segments and command arguments. */
export function assertName(name: string): void {
  if (isMeshName(name) && !/^\.+$/.test(name)) return;
  throw new LatticeError(
    'USAGE',
    `${JSON.stringify(name)} is not a valid name: use 1 to 64 ASCII letters, digits, dots, dashes and underscores (not only dots).`,
  );
}

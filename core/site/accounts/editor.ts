import type { MqttClient } from 'mqtt';
import {
  type AccountChange,
  AccountDirectory,
  type AccountRecord,
  assertUnreserved,
  changedRecord,
  parentsOf,
} from '../../auth/index.ts';
import { LatticeError } from '../../base/errors/index.ts';
import type { Clock } from '../../base/time/index.ts';
import { isMeshName } from '../../protocol/index.ts';
import { readRetainedOnce } from './retained.ts';
import type { AccountSelection } from './selection.ts';

/** More accounts than this are read all at once, since their topics might not fit in one MQTT packet. */
const SELECTED_MAX = 500;

/** The rules for changing a site's accounts. A subclass loads and saves the records. */
export abstract class AccountEditor {
  readonly site: string;
  readonly clock: Clock;
  directory = new AccountDirectory([]);
  /** One client for each online broker. */
  protected clients: MqttClient[] = [];
  readonly #openedMs: number;
  /** The names that `load` was given; undefined if the directory has every account. */
  #selected: Set<string> | undefined;

  constructor(site: string, clock: Clock) {
    this.site = site;
    this.clock = clock;
    this.#openedMs = clock.wallMs();
  }

  /** Adds the selected accounts to the directory, or all of them. */
  protected async read(_selection: AccountSelection | undefined): Promise<void> {}

  /** Reads the accounts that a command starts with: the selected ones, or all. */
  async open(selection: AccountSelection | undefined): Promise<void> {
    const isFew = selection && (selection.names?.length ?? 0) <= SELECTED_MAX;
    this.#selected = isFew ? new Set(selection.names) : undefined;
    await this.read(isFew ? selection : undefined);
  }

  /** Reads further accounts, or all, unless it has them already. Call it before deciding on a change to them. */
  async load(names?: readonly string[]): Promise<void> {
    const selected = this.#selected;
    const missing = names && names.length <= SELECTED_MAX ? names.filter((name) => !selected?.has(name)) : undefined;
    if (selected === undefined || missing?.length === 0) return;
    await this.read(missing && { names: missing });
    if (missing === undefined) this.#selected = undefined;
    for (const name of missing ?? []) selected.add(name);
  }

  /** An account that was not read would look unused, and a change would overwrite it. */
  #assertLoaded(name: string): void {
    if (this.#selected?.has(name) === false) throw new Error(`The account ${name} was not loaded.`);
  }

  protected abstract save(name: string, record: AccountRecord): Promise<unknown>;

  protected async saveAll(records: [string, AccountRecord][]): Promise<void> {
    for (const [name, record] of records) await this.save(name, record);
  }

  /** Throws USAGE for an invalid or reserved name, ACCOUNT_EXISTS for one in use. */
  assertAvailable(name: string): void {
    assertName(name);
    assertUnreserved(name);
    this.#assertLoaded(name);
    if (this.directory.users.has(name)) throw new LatticeError('ACCOUNT_EXISTS', `There is a user named ${name}.`);
    if (this.directory.records.get(name)?.isRemoved === false) {
      throw new LatticeError('ACCOUNT_EXISTS', `There is a device named ${name}.`);
    }
  }

  /** The decoded devices of the account `hub` are named `hub.NAME`, so no device account may have such a name. Throws USAGE. */
  #assertSeparate(name: string, batch: ReadonlyMap<string, AccountRecord>): void {
    const recordOf = (each: string): AccountRecord | undefined =>
      [batch.get(each) ?? this.directory.records.get(each)].find((record) => record?.isRemoved === false);
    const check = (hub: string, device: string): void => {
      if (recordOf(device)?.role !== 'device' || !recordOf(hub)?.acl?.publish?.length) return;
      throw new LatticeError(
        'USAGE',
        `The account ${hub} could write as the device ${device}. Give one of them another name.`,
      );
    };
    for (const hub of parentsOf(name)) check(hub, name);
    for (const device of this.directory.namesIn(`${name}.`)) check(name, device);
  }

  /** Merges the change into the account's record, and resolves once that is durable at every online broker. */
  async write(name: string, change: AccountChange): Promise<AccountRecord> {
    const [[, record]] = this.recordsAfter([[name, change]]) as [[string, AccountRecord]];
    await this.save(name, record);
    return record;
  }

  async writeAll(changes: readonly [string, AccountChange][]): Promise<void> {
    if (changes.length > 0) await this.saveAll(this.recordsAfter(changes));
  }

  /** The records that the changes would save. Throws USAGE if they are invalid, alone or together. */
  recordsAfter(changes: readonly [string, AccountChange][]): [string, AccountRecord][] {
    const batch = new Map(changes.map(([name, change]) => [name, this.#changed(name, change)]));
    for (const [name, { acl, isRemoved }] of changes) {
      if (isRemoved || (acl === undefined && this.directory.records.get(name)?.isRemoved === false)) continue;
      this.#assertLoaded(name);
      this.#assertSeparate(name, batch);
    }
    return [...batch];
  }

  #changed(name: string, change: AccountChange): AccountRecord {
    if (!this.directory.records.has(name)) this.#assertLoaded(name);
    // An edit is dated to when this editor opened, so that it loses to a change made since then.
    const isEdit = !change.isRemoved && this.directory.records.get(name)?.isRemoved === false;
    const atMs = isEdit ? this.#openedMs : this.clock.wallMs();
    const updatedMs = Math.max(Math.round(atMs), this.directory.updatedMs(name) + 1);
    const record = changedRecord(name, this.directory.basisOf(name), { ...change, updatedMs });
    // Clear a removed account's ACL, so that a later account of the same name inherits no permissions.
    if (record.isRemoved)
      Object.assign(record, { acl: undefined, isImported: undefined, isUnprefixed: undefined, poll: undefined });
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
    return Promise.all(this.clients.map(request));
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

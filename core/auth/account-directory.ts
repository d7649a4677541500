import { withoutIgnoredGrants } from '../../migrations/accounts.ts';
import { type AccountGroup, groupsOf } from './account-groups.ts';
import type { AccountRecord } from './account-record.ts';
import type { Account } from './accounts.ts';
import { isLockedOut } from './issued-passwords.ts';
import { mergeRecords, revocationId } from './revocations.ts';

type Listener = (username: string, isRemoved: boolean) => void;

/** One process's view of the accounts: its configured users, overridden by account records, and device lock-outs. */
export class AccountDirectory {
  readonly #users: Map<string, Account>;
  readonly #records = new Map<string, AccountRecord>();
  readonly #lockOuts = new Map<string, number>();
  readonly #groups = new Map<AccountGroup, Set<string>>();
  readonly #listeners: Listener[] = [];
  /** Increases with every accepted record. */
  version = 0;
  /** False while revocations may be missing; only the site's own processes can log in then. */
  isComplete = true;

  constructor(configured: readonly Account[]) {
    this.#users = new Map(configured.map((account) => [account.username, account]));
  }

  get users(): ReadonlyMap<string, Account> {
    return this.#users;
  }

  get records(): ReadonlyMap<string, AccountRecord> {
    return this.#records;
  }

  /** The cutoffs set by `device lock-out`, by device: passwords created before this time (Unix seconds) are revoked. */
  get lockOuts(): ReadonlyMap<string, number> {
    return this.#lockOuts;
  }

  namesIn(group: AccountGroup): string[] {
    return [...(this.#groups.get(group) ?? [])];
  }

  /** Whether a device's password is revoked. `issue` is its creation time in Unix seconds, or undefined if it has none. */
  isRevoked(device: string, issue: number | undefined): boolean {
    return isLockedOut(issue, this.#records.get(device)?.issuedSince) || isLockedOut(issue, this.#lockOuts.get(device));
  }

  /** The timestamp that the account's next record must exceed. */
  updatedMs(username: string): number {
    return (this.#records.get(username) ?? this.#users.get(username))?.updatedMs ?? 0;
  }

  onChange(listener: Listener): void {
    this.#listeners.push(listener);
  }

  /** The record that a change starts from. A configured user who has none counts as a password change at its `updatedMs`. */
  basisOf(username: string): AccountRecord | undefined {
    const [record, user] = [this.#records.get(username), this.#users.get(username)];
    if (record !== undefined || user === undefined) return record;
    const { role, passwordHash, updatedMs = 0 } = user;
    const revocations = updatedMs > 0 ? [revocationId(updatedMs, 'password', username)] : [];
    return { role, passwordHash, isRemoved: false, updatedMs, revocations };
  }

  /** Merges a record with the account's present one. Returns false if that changes nothing. */
  setRecord(username: string, incoming: AccountRecord): boolean {
    const kept = this.#records.get(username);
    const record = kept ? mergeRecords(kept, incoming) : withoutIgnoredGrants(incoming, this.updatedMs(username));
    // A built-in user's password is configured with its record's timestamp. That record must still count, since it has the ACL.
    if (record === kept || record.updatedMs < this.updatedMs(username)) return false;
    this.#records.set(username, record);
    for (const group of kept ? groupsOf(username, kept) : []) this.#groups.get(group)?.delete(username);
    for (const group of groupsOf(username, record))
      this.#groups.getOrInsertComputed(group, () => new Set()).add(username);
    this.version += 1;
    const { role, scope, passwordHash, isRemoved, updatedMs } = record;
    const prefixes = role === 'operator' ? undefined : record.acl?.prefixes;
    const limits = { ...(scope && { scope }), ...(prefixes && { prefixes }) };
    if (isRemoved || role === 'device' || passwordHash === undefined) this.#users.delete(username);
    else this.#users.set(username, { username, role, passwordHash, updatedMs, ...limits });
    for (const listener of this.#listeners) listener(username, isRemoved);
    return true;
  }

  /** Undefined lifts the lock-out. Returns whether anything changed. */
  setLockOut(device: string, issuedSince: number | undefined): boolean {
    if (this.#lockOuts.get(device) === issuedSince) return false;
    if (issuedSince === undefined) this.#lockOuts.delete(device);
    else this.#lockOuts.set(device, issuedSince);
    for (const listener of this.#listeners) listener(device, false);
    return true;
  }
}

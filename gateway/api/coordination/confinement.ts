import { hash } from 'node:crypto';
import { type Identity, notGranted } from '../../../core/auth/index.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import type { Quotas } from '../../../core/base/structures/index.ts';
import { lockPrefix } from '../../../core/coordination/lock.ts';
import { withdrawnKey } from '../../../core/coordination/turn.ts';
import type { CallOptions, Coordinator, KeyRange, Transaction } from '../../cluster/coordination/index.ts';
import { SizeLimit } from '../size-limit.ts';

/** One key for each lease of a confined account, which ends with that lease. */
const LEASE_OWNERS = 'lattice/lease-owners/';
const LEASES_MAX = 1_000;
const PREFIX_BYTES_MAX = 16 * 1024 * 1024;
/** What a key costs besides its name and value. */
const KEY_BYTES = 256;

const sizeOf = (all: { key: string; value: string }[]): number =>
  all.reduce((sum, { key, value }) => sum + KEY_BYTES + Buffer.byteLength(key) + Buffer.byteLength(value), 0);
const leasesOf = ({ username }: Identity): string => `${LEASE_OWNERS}${encodeURIComponent(username)}/`;

/** Keeps an account that has prefixes to its own keys, locks and leases, and from filling the store. Other accounts pass every check. */
export class Confinement {
  readonly #coordinator: Coordinator;
  readonly #quotas: Quotas;
  readonly #sizes = new SizeLimit(PREFIX_BYTES_MAX);

  /** `quotas` counts the refusals for `lattice status`. */
  constructor(coordinator: Coordinator, quotas: Quotas) {
    this.#coordinator = coordinator;
    this.#quotas = quotas;
  }

  /** Returns the granted key prefix that holds the whole range. Throws PREFIX_NOT_GRANTED. */
  checkRange(identity: Identity | undefined, range: KeyRange): string | undefined {
    if (identity?.prefixes === undefined) return undefined;
    const ends = Object.values(range);
    const holder = identity.prefixes
      .toSorted()
      .flatMap((prefix) => [prefix, lockPrefix(prefix).slice(0, -1), withdrawnKey(lockPrefix(prefix).slice(0, -1))])
      .find((prefix) => ends.every((end) => end.startsWith(prefix)));
    if (holder !== undefined) return holder;
    const [key = ''] = ends;
    const lock = /^locks\/([^/]+)\//.exec(key)?.[1];
    throw notGranted(identity, lock?.replaceAll('%2F', '/') ?? key);
  }

  /** Rejects with PREFIX_NOT_GRANTED, LEASE_NOT_FOUND or QUOTA_EXCEEDED. */
  async checkTransaction(identity: Identity | undefined, transaction: Transaction, read: CallOptions): Promise<void> {
    if (identity?.prefixes === undefined) return;
    for (const { key } of transaction.compare) this.checkRange(identity, { key });
    const operations = [...transaction.success, ...transaction.failure];
    for (const each of operations) if (each.op !== 'put') this.checkRange(identity, each.range);
    const puts = operations.filter((each) => each.op === 'put');
    const byPrefix = Map.groupBy(puts, ({ key }) => this.checkRange(identity, { key }) as string);
    for (const id of new Set(puts.map(({ leaseId }) => leaseId))) if (id) await this.checkLease(identity, id, read);
    for (const [prefix, written] of byPrefix) {
      const bytes = sizeOf(written);
      if (this.#sizes.fitsEstimate(prefix, bytes)) continue;
      const { keyValues } = await this.#coordinator.range({ prefix }, read);
      const replaced = new Set(written.map(({ key }) => key));
      const keptBytes = sizeOf(keyValues.filter(({ key }) => !replaced.has(key)));
      if (this.#sizes.fits(prefix, keptBytes + bytes)) continue;
      this.#quotas.noteRefusal('keys under a prefix', identity.username);
      throw new LatticeError('QUOTA_EXCEEDED', `The keys under ${prefix} would exceed 16 MiB.`, {
        remedy: 'Delete some of them.',
      });
    }
  }

  /** Rejects with LEASE_NOT_FOUND, also for another account's lease. */
  async checkLease(identity: Identity | undefined, id: string, read: CallOptions): Promise<void> {
    if (identity?.prefixes === undefined || (await this.#coordinator.get(leasesOf(identity) + id, read))) return;
    throw new LatticeError('LEASE_NOT_FOUND', `There is no lease ${JSON.stringify(id.slice(0, 64))}.`);
  }

  /** Runs `grant`, and records who owns the lease. Rejects with QUOTA_EXCEEDED. */
  async owned<T extends { id: string }>(identity: Identity | undefined, read: CallOptions, grant: () => Promise<T>) {
    if (identity?.prefixes === undefined) return grant();
    const prefix = leasesOf(identity);
    if (identity.prefixes.length === 0) throw notGranted(identity, 'leases');
    if ((await this.#coordinator.range({ prefix }, { ...read, limit: LEASES_MAX - 1 })).hasMore) {
      this.#quotas.noteRefusal('leases of an account', identity.username);
      throw new LatticeError('QUOTA_EXCEEDED', `${identity.username} has ${LEASES_MAX} leases or locks already.`, {
        remedy: 'Release each lock after use.',
      });
    }
    const lease = await grant();
    await this.#coordinator.put(prefix + lease.id, '', { ...read, leaseId: lease.id });
    return lease;
  }

  /** The store answers a repeated idempotency key with the first result, so a confined account gets keys of its own. */
  ownKey(identity: Identity | undefined, options: CallOptions): CallOptions {
    const { requestId } = options;
    if (identity?.prefixes === undefined || requestId === undefined) return options;
    const client = hash('sha256', `${identity.username}\n${requestId.client}`, 'base64url');
    return { ...options, requestId: { ...requestId, client } };
  }
}

import { LatticeError } from '../../../../core/base/errors/index.ts';
import type { Lease, WatchEvent } from '../../../../core/protocol/kv-store.ts';
import { compareKeys } from './keys.ts';

/** A lease with its renewal count. An expiry revokes the lease only if the count is unchanged, so a concurrent renewal wins. */
export interface HeldLease extends Lease {
  renewals: number;
}

/** The leases and their attached keys. The leader decides when they expire (lessor.ts). */
export class LeaseTable {
  readonly #leases = new Map<string, { ttlMs: number; renewals: number; keys: Set<string> }>();
  readonly #leasesMax: number;

  constructor(leasesMax: number) {
    this.#leasesMax = leasesMax;
  }

  /** Yields the leases in the order in which they were granted. */
  *[Symbol.iterator](): Generator<HeldLease> {
    for (const [id, { ttlMs, renewals }] of this.#leases) yield { id, ttlMs, renewals };
  }

  get(id: string): HeldLease | undefined {
    const lease = this.#leases.get(id);
    return lease && { id, ttlMs: lease.ttlMs, renewals: lease.renewals };
  }

  /** Throws LEASE_NOT_FOUND. */
  require(id: string): void {
    if (!this.#leases.has(id)) throw notFound(id);
  }

  /** Throws COORDINATION_REJECTED when the id is taken, or there are too many. */
  grant(id: string, ttlMs: number): Lease {
    if (this.#leases.has(id)) throw new LatticeError('COORDINATION_REJECTED', `Lease ${id} already exists.`);
    if (this.#leases.size >= this.#leasesMax) {
      throw new LatticeError('COORDINATION_REJECTED', `The limit of ${this.#leasesMax} leases is reached.`);
    }
    this.#leases.set(id, { ttlMs, renewals: 0, keys: new Set() });
    return { id, ttlMs };
  }

  /** Throws LEASE_NOT_FOUND. */
  renew(id: string): Lease {
    const lease = this.#leases.get(id);
    if (lease === undefined) throw notFound(id);
    lease.renewals += 1;
    return { id, ttlMs: lease.ttlMs };
  }

  restore({ id, ttlMs, renewals }: HeldLease): void {
    this.#leases.set(id, { ttlMs, renewals, keys: new Set() });
  }

  /** Removes the lease and returns the keys to delete with it, sorted. Throws LEASE_NOT_FOUND. */
  revoke(id: string): string[] {
    const lease = this.#leases.get(id);
    if (lease === undefined) throw notFound(id);
    this.#leases.delete(id);
    return [...lease.keys].sort(compareKeys);
  }

  /** Updates which keys belong to which lease: a put moves its key to the lease that it names, or to none, and a delete detaches it. */
  follow(events: readonly WatchEvent[]): void {
    for (const event of events) {
      const leaseBefore = event.previous?.leaseId;
      if (event.type === 'delete') {
        if (leaseBefore) this.#leases.get(leaseBefore)?.keys.delete(event.key);
        continue;
      }
      const { key, leaseId } = event.keyValue;
      if (leaseBefore === leaseId) continue;
      if (leaseBefore) this.#leases.get(leaseBefore)?.keys.delete(key);
      if (leaseId) this.attach(leaseId, key);
    }
  }

  attach(id: string, key: string): void {
    this.#leases.get(id)?.keys.add(key);
  }
}

function notFound(id: string): LatticeError {
  return new LatticeError('LEASE_NOT_FOUND', `There is no lease ${JSON.stringify(id.slice(0, 64))}.`);
}

import type { Lease } from '../../../../core/protocol/kv-store.ts';

/** A revocation that is not applied within this time is proposed again. */
const REVOKE_AGAIN_MS = 1_000;

interface Term {
  ttlMs: number;
  endsMs: number;
}

/**
 * Tracks lease expiry on the leader. Grants and renewals are replicated but their times are not, so a new leader restarts every
 * lease's TTL. That may extend a dead holder's lease, but never ends one early.
 *
 * The caller must ensure two things. A new leader takes over only after applying the first entry of its term, since its
 * predecessor's revocation may precede that. And each revocation carries `ifRenewals`, so that an earlier, not yet applied
 * renewal cancels it.
 *
 * All times are monotonic, in milliseconds.
 */
export class Lessor {
  /** Each lease's TTL and expiry time, by lease id; undefined while this member does not lead. */
  #terms: Map<string, Term> | undefined;
  /** Lower bound on all expiry times, which lets most ticks skip the scan. */
  #earliestEndMs = Number.POSITIVE_INFINITY;

  get leads(): boolean {
    return this.#terms !== undefined;
  }

  get hasLeases(): boolean {
    return (this.#terms?.size ?? 0) > 0;
  }

  becameLeader(leases: Iterable<Lease>, nowMs: number): void {
    this.#terms = new Map();
    this.#earliestEndMs = Number.POSITIVE_INFINITY;
    for (const lease of leases) this.granted(lease, nowMs);
  }

  resigned(): void {
    this.#terms = undefined;
  }

  /** Restarts the TTL after a grant or renewal is applied. */
  granted({ id, ttlMs }: Lease, nowMs: number): void {
    this.#terms?.set(id, { ttlMs, endsMs: nowMs + ttlMs });
    this.#earliestEndMs = Math.min(this.#earliestEndMs, nowMs + ttlMs);
  }

  revoked(id: string): void {
    this.#terms?.delete(id);
  }

  /** Returns the expired leases whose revocation must be proposed. A lease is returned again until that is applied. */
  tick(nowMs: number): string[] {
    if (this.#terms === undefined || nowMs < this.#earliestEndMs) return [];
    const ended: string[] = [];
    this.#earliestEndMs = Number.POSITIVE_INFINITY;
    for (const [id, term] of this.#terms) {
      if (term.endsMs <= nowMs) {
        ended.push(id);
        term.endsMs = nowMs + REVOKE_AGAIN_MS;
      }
      this.#earliestEndMs = Math.min(this.#earliestEndMs, term.endsMs);
    }
    return ended;
  }
}

import type { Applied } from '../../../gateway/cluster/consensus/replica/index.ts';
import type { CommandResult } from '../../../gateway/cluster/coordination/state/index.ts';
import { Violation } from '../violation.ts';

/** Id prefix of the requests that a leader makes itself. */
export const LEADER_CLIENT = 'leader-';
/** Tolerance for lease durations, as a fraction: twice the maximum injected clock drift. */
const DRIFT_MAX = 0.001;

/** Checks that no leader revokes a lease sooner than its TTL after the last grant or renewal in the log. */
export class LeaseWatch {
  readonly #leases = new Map<string, { ttlMs: number; sinceMs: number }>();
  /** Only the first occurrence of a duplicated request counts. */
  readonly #seen = new Set<string>();

  /** Records an entry's result when the first member applies it. */
  applied({ id, answer }: Applied, nowMs: number): void {
    if (id === undefined || this.#seen.has(id)) return;
    this.#seen.add(id);
    const result = answer as CommandResult;
    if (result.type === 'lease-grant' || result.type === 'lease-renew') {
      this.#leases.set(result.lease.id, { ttlMs: result.lease.ttlMs, sinceMs: nowMs });
    } else if (result.type === 'lease-revoke') {
      const lease = this.#leases.get(result.leaseId);
      this.#leases.delete(result.leaseId);
      if (lease === undefined || !id.startsWith(LEADER_CLIENT)) return;
      const livedMs = nowMs - lease.sinceMs;
      if (livedMs >= lease.ttlMs * (1 - DRIFT_MAX)) return;
      const times = `${livedMs.toFixed(0)} ms after it was granted or renewed for ${lease.ttlMs} ms`;
      throw new Violation(`${id} ends the lease ${result.leaseId} ${times}`);
    }
  }
}

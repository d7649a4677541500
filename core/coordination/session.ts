import { codeOf, LatticeError } from '../base/errors/index.ts';
import { backoffMs, delay, type Timer } from '../base/time/index.ts';
import type { Lease } from '../protocol/kv-store.ts';
import { RETRY_BACKOFF, type RecipeDeps, retrying } from './retry.ts';
import type { CallOptions, Coordinator } from './types.ts';

const TTL_MS_DEFAULT = 10_000;
/** How often the lease is renewed within one TTL, so that two renewals may fail. */
const RENEWALS_PER_TTL = 3;
/** Allowance for the coordinator's clock running faster than ours; far above a crystal's error (0.02 %). */
const CLOCK_DRIFT_MAX = 0.01;

export interface SessionOptions {
  /** The lease's time to live: at least 1,000, default 10,000. Others wait this long for its locks if this process dies. */
  ttlMs?: number;
}

/**
 * A lease that is kept alive, like ZooKeeper's session or etcd's concurrency.Session.
 *
 * The TTL is counted from when the last successful renewal was sent, which is earlier than the coordinator counts it. So the
 * session notices its loss before its keys are released. A paused process cannot notice, so its later writes must be rejected by
 * their fencing token.
 */
export class Session {
  readonly coordinator: Coordinator;
  readonly deps: RecipeDeps;
  readonly leaseId: string;
  readonly #lost = new AbortController();
  #validUntilMs = 0;
  #expiry: Timer | undefined;
  #places = 0;

  private constructor(coordinator: Coordinator, deps: RecipeDeps, lease: Lease, sentMs: number) {
    this.coordinator = coordinator;
    this.deps = deps;
    this.leaseId = lease.id;
    this.#renewed(sentMs, lease.ttlMs);
    // The loop never rejects: a failure ends the session instead.
    void this.#keepAlive(lease.ttlMs, sentMs);
  }

  static async open(
    coordinator: Coordinator,
    deps: RecipeDeps,
    { ttlMs = TTL_MS_DEFAULT, ...call }: SessionOptions & CallOptions = {},
  ): Promise<Session> {
    const sentMs = deps.clock.monotonicMs();
    return new Session(coordinator, deps, await coordinator.grantLease(ttlMs, call), sentMs);
  }

  /** Aborts with a LEASE_NOT_FOUND error when the session is lost or closed. */
  get lost(): AbortSignal {
    return this.#lost.signal;
  }

  /** Whether the session has ended. Checks the clock, so it is correct after a process pause even before the expiry timer fires. */
  get isLost(): boolean {
    if (this.deps.clock.monotonicMs() >= this.#validUntilMs) this.#end('was not renewed within its TTL');
    return this.#lost.signal.aborted;
  }

  /** Writes a key that is deleted when the session ends. */
  putEphemeral(key: string, value: string, options: CallOptions = {}): Promise<{ revision: number }> {
    return this.coordinator.put(key, value, { ...options, leaseId: this.leaseId });
  }

  /** Deletes one of this session's keys, retrying until it succeeds or the session ends. */
  async discard(key: string): Promise<void> {
    await this.untilLost(() => this.coordinator.delete({ key }, { signal: this.lost }));
  }

  /** Retries an idempotent call until it succeeds or the session ends. Errors after the session has ended are ignored. */
  async untilLost(call: () => Promise<unknown>): Promise<void> {
    if (this.isLost) return;
    await retrying(this.deps, this.lost, call).catch((error) => {
      if (!this.lost.aborted) throw error;
    });
  }

  /** A unique name for this session's next entry in the queue of a lock or election. */
  nextPlace(): string {
    return `${this.leaseId}-${++this.#places}`;
  }

  /** Revokes the lease and so deletes its keys. If the coordinator is unreachable, the lease expires instead. Idempotent. */
  async close(): Promise<void> {
    if (this.#lost.signal.aborted) return;
    this.#end('was closed');
    await this.coordinator.revokeLease(this.leaseId).catch(() => {});
  }

  async #keepAlive(ttlMs: number, grantSentMs: number): Promise<void> {
    const { clock, random } = this.deps;
    const intervalMs = ttlMs / RENEWALS_PER_TTL;
    let sentMs = grantSentMs;
    for (let failures = 0; ;) {
      // Measure the renewal interval from the last send, like the TTL: waiting for the response may have used up most of it.
      const passedMs = failures === 0 ? clock.monotonicMs() - sentMs : 0;
      const waitMs =
        failures === 0 ? intervalMs * (0.9 + random.next() / 10) : backoffMs(failures - 1, random, RETRY_BACKOFF);
      await delay(clock, Math.max(0, Math.min(waitMs, intervalMs) - passedMs), this.lost);
      if (this.isLost) return;
      sentMs = clock.monotonicMs();
      try {
        const lease = await this.coordinator.keepAlive(this.leaseId, { timeoutMs: intervalMs, signal: this.lost });
        failures = 0;
        if (!this.isLost) this.#renewed(sentMs, lease.ttlMs);
      } catch (error) {
        failures++;
        if (codeOf(error) === 'LEASE_NOT_FOUND') this.#end('expired or was revoked', error);
      }
    }
  }

  #renewed(sentMs: number, ttlMs: number): void {
    this.#validUntilMs = sentMs + ttlMs * (1 - CLOCK_DRIFT_MAX);
    this.#expiry?.cancel();
    this.#armExpiry();
  }

  #armExpiry(): void {
    const { clock } = this.deps;
    this.#expiry = clock.setTimer(this.#validUntilMs - clock.monotonicMs(), () => {
      // Rearm if the lease is still valid: Node's timers may fire a fraction of a millisecond early.
      if (!this.isLost) this.#armExpiry();
    });
  }

  #end(why: string, cause?: unknown): void {
    this.#expiry?.cancel();
    this.#lost.abort(new LatticeError('LEASE_NOT_FOUND', `The session ${this.leaseId} ${why}.`, { cause }));
  }
}

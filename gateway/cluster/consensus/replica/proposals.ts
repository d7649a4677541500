import type { ErrorCode } from '../../../../core/base/errors/index.ts';

interface Pending {
  deadlineMs: number;
  /** Submits the proposal to Raft: false if Raft rejects it for now, 'later' if it should be tried at the next tick. */
  propose: () => boolean | 'later';
  /** Whether Raft has accepted it at least once, so that it may take effect. */
  isProposed: boolean;
  proposedAtTick: number;
}

interface Waiting extends Pending {
  /** The tick at which the request was first proposed to the current leader. */
  sinceTick: number;
  retries: number;
}

/**
 * Requests waiting for their entry to be applied here. Raft may lose a proposal (no leader, lost message, new leader), so it is
 * retried after a delay and on a leader change; the state machine deduplicates by id. An overdue proposal usually means slow
 * disks, which each retry loads further, so the delay is twice the latency of the last completed request and doubles with each
 * retry.
 */
export class Proposals {
  readonly #pending = new Map<string, Waiting>();
  readonly #retryTicks: number;
  #tick = 0;
  /** Latency of the last completed request, in ticks. */
  #answerTicks = 0;

  constructor(retryTicks: number) {
    this.#retryTicks = retryTicks;
  }

  get size(): number {
    return this.#pending.size;
  }

  add(id: string, pending: Pending): void {
    this.#pending.set(id, { ...pending, sinceTick: pending.proposedAtTick, retries: 0 });
  }

  /** Removes the request and returns whether it was pending. */
  settle(id: string): boolean {
    const settled = this.#pending.get(id);
    if (settled !== undefined) this.#answerTicks = this.#tick - settled.sinceTick;
    return this.#pending.delete(id);
  }

  /** Retries overdue proposals, or all if `isAll`. Stops at the first one that Raft rejects, since it would reject the rest too. */
  retry(tick: number, isAll: boolean): void {
    this.#tick = tick;
    const waitTicks = Math.max(this.#retryTicks, 2 * this.#answerTicks);
    for (const pending of this.#pending.values()) {
      const { isProposed, proposedAtTick, retries } = pending;
      if (!isAll && isProposed && tick - proposedAtTick < waitTicks * 2 ** retries) continue;
      const outcome = pending.propose();
      if (outcome === 'later') continue;
      if (!outcome) return;
      const isFirst = isAll || !isProposed;
      pending.retries = isFirst ? 0 : retries + 1;
      if (isFirst) pending.sinceTick = tick;
      pending.isProposed = true;
      pending.proposedAtTick = tick;
    }
  }

  expire(nowMs: number, refuse: (id: string, code: ErrorCode, reason: string) => void): void {
    for (const [id, { deadlineMs, isProposed }] of this.#pending) {
      if (nowMs < deadlineMs) continue;
      this.#pending.delete(id);
      if (isProposed) refuse(id, 'COORDINATION_TIMEOUT', 'The proposal was not confirmed by a quorum in time.');
      else refuse(id, 'COORDINATION_UNAVAILABLE', 'No leader was reachable before the timeout.');
    }
  }
}

import type { ErrorCode } from '../../../../core/errors/index.ts';

interface Pending {
  deadlineMs: number;
  /** Hands it to Raft; false when Raft does not take it now. */
  propose: () => boolean;
  /** Whether Raft has taken it at least once, so that it may take effect. */
  isProposed: boolean;
  proposedAtTick: number;
}

interface Waiting extends Pending {
  /** When the present leader was asked for it first, and how often again. */
  sinceTick: number;
  retries: number;
}

/**
 * Requests that wait for their entry to be applied here. Raft may lose a proposal (no leader, a lost message, another leader), so
 * it is proposed again, after a while and when there is another leader; the state machine carries an id out once. Mostly it was not lost, but the
 * disks are behind, and each copy is more for them to write: so it waits for twice as long as the last one that was answered took, and twice
 * as long again each time.
 */
export class Proposals {
  readonly #pending = new Map<string, Waiting>();
  readonly #retryTicks: number;
  #tick = 0;
  /** How long the last one that was answered took. */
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

  /** Whether somebody waits for that id; no longer after this. */
  settle(id: string): boolean {
    const settled = this.#pending.get(id);
    if (settled !== undefined) this.#answerTicks = this.#tick - settled.sinceTick;
    return this.#pending.delete(id);
  }

  /** Proposes again what was proposed long ago, or everything. What Raft does not take of one it does not take of the next. */
  retry(tick: number, isAll: boolean): void {
    this.#tick = tick;
    const waitTicks = Math.max(this.#retryTicks, 2 * this.#answerTicks);
    for (const pending of this.#pending.values()) {
      const { isProposed, proposedAtTick, retries } = pending;
      if (!isAll && isProposed && tick - proposedAtTick < waitTicks * 2 ** retries) continue;
      if (!pending.propose()) return;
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

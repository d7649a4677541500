import type { Session } from './session.ts';
import { type Turn, type TurnOptions, takeTurn } from './turn.ts';

export interface HeldLock {
  /** The holder's key, whose creation revision is the fencing token. */
  key: string;
  /** Send this with every operation under the lock. Strictly greater than the token of any earlier holder. */
  fencingToken: number;
  /** Aborts with a LOCK_LOST error when the lock is lost or released. */
  lost: AbortSignal;
  /** Checks the lease against the clock. True is no guarantee: the process may pause before it acts. */
  isHeld(): boolean;
  /** Releases the lock. Idempotent. */
  release(): Promise<void>;
}

/** A first-come, first-served distributed lock. Mutual exclusion is guaranteed only where the fencing token is checked, as by fencedTransaction. */
export class Lock {
  readonly #session: Session;
  readonly #prefix: string;
  readonly #owner: string;

  /** `owner` is a label shown in the KV store. A session may request the same lock several times; each request queues separately. */
  constructor(session: Session, name: string, { owner = '' }: { owner?: string } = {}) {
    this.#session = session;
    this.#prefix = lockPrefix(name);
    this.#owner = owner;
  }

  /** Rejects with LOCK_TIMEOUT on timeout or cancellation, or LEASE_NOT_FOUND if the session is lost. */
  async acquire(options: TurnOptions = {}): Promise<HeldLock> {
    return heldLock(await takeTurn(this.#session, this.#prefix, this.#owner, options));
  }
}

function heldLock(turn: Turn): HeldLock {
  const { key, fencingToken, lost } = turn;
  return { key, fencingToken, lost, isHeld: () => turn.isHeld(), release: () => turn.leave() };
}

/** Key prefix of the lock's holder and waiters. The name is URI-encoded, so that one with slashes cannot fall under another's prefix. */
export function lockPrefix(name: string): string {
  return `locks/${encodeURIComponent(name)}/`;
}

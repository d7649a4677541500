import { codeOf, LatticeError } from '../../core/base/errors/index.ts';
import { type HeldLock, Lock } from '../../core/coordination/lock.ts';
import { type RecipeDeps, retrying } from '../../core/coordination/retry.ts';
import { Session } from '../../core/coordination/session.ts';
import type { Coordinator } from '../../core/coordination/types.ts';
import type { Link } from './link.ts';

/** How long a try with `timeoutMs: 0` waits for the gateways. */
const TRY_MS = 15_000;

export interface LockOptions {
  /** How long others wait if this process dies, and how long an outage it survives. At least 1,000. Default: 10,000. */
  ttlMs?: number | undefined;
  /** Rejects with LOCK_TIMEOUT after this long. With 0, it takes only a lock that is free. Default: no limit, also while the site is down. */
  timeoutMs?: number | undefined;
  /** Cancels the wait, which then rejects with the signal's reason. */
  signal?: AbortSignal | undefined;
  /** A label such as a host name, which `lattice kv get locks/ --prefix` shows. Default: the username. */
  owner?: string | undefined;
}

/** A lock or a leadership. It is renewed until it is released, and keeps a Node.js process alive meanwhile. */
export interface Held extends AsyncDisposable {
  /** Greater than that of every earlier holder. Send it with each write, and have the resource refuse a lower one than it has seen. */
  readonly fencingToken: number;
  /** Aborts with LOCK_LOST at the release, or when renewals fail, before the site lets the next holder start. */
  readonly signal: AbortSignal;
  /** Its key in the KV store. An operator can delete that to evict a holder that hangs. */
  readonly key: string;
  /** Unlike `signal.aborted`, this is right even just after the event loop was blocked. */
  isHeld(): boolean;
  /** Never rejects: if the site is unreachable, the lock expires. Idempotent. */
  release(): Promise<void>;
}

export interface Locks {
  /** Resolves once this caller holds the lock. Waiters are served in order. `lattice lock` takes the same locks. */
  lock(name: string, options?: LockOptions): Promise<Held>;
  /** Resolves once this replica leads. The leader is the holder of the lock of that name. */
  elect(name: string, options?: LockOptions): Promise<Held>;
}

export function locksOf(link: Link, coordinator: Coordinator, deps: RecipeDeps): Locks {
  async function lock(name: string, options: LockOptions = {}): Promise<Held> {
    const { ttlMs = 10_000, timeoutMs, owner = link.account.username } = options;
    if (typeof name !== 'string' || name === '' || !name.isWellFormed())
      throw new LatticeError('USAGE', 'A lock or an election needs a name.');
    const stopped = new AbortController();
    const signal = AbortSignal.any([stopped.signal, link.signal, ...(options.signal ? [options.signal] : [])]);
    const limitMs = timeoutMs === 0 ? TRY_MS : timeoutMs;
    const timeOut = () => stopped.abort(new LatticeError('LOCK_TIMEOUT', `Waited ${limitMs} ms for ${name}.`));
    const timer = limitMs === undefined ? undefined : deps.clock.setTimer(limitMs, timeOut);
    let session: Session | undefined;
    const withdraw = link.onClose(() => {
      stopped.abort(new LatticeError('USAGE', 'The client is closed.'));
      return session?.close();
    });
    try {
      for (;;) {
        try {
          session = await retrying(deps, signal, () => Session.open(coordinator, deps, { ttlMs, signal }));
          const held = await new Lock(session, name, { owner }).acquire({
            signal,
            ...(timeoutMs === 0 && { timeoutMs }),
          });
          signal.throwIfAborted();
          return heldOf(held, session, withdraw);
        } catch (error) {
          await session?.close();
          // A waiter's lease ends in an outage too. It then joins the queue again.
          if (!signal.aborted && codeOf(error) === 'LEASE_NOT_FOUND') continue;
          withdraw();
          throw signal.aborted ? signal.reason : error;
        }
      }
    } finally {
      timer?.cancel();
    }
  }
  return { lock, elect: lock };
}

function heldOf({ key, fencingToken, lost, isHeld }: HeldLock, session: Session, withdraw: () => void): Held {
  let released: Promise<void> | undefined;
  const release = (): Promise<void> => {
    released ??= session.close().finally(withdraw);
    return released;
  };
  // A lock whose key was deleted would otherwise keep its lease for ever.
  lost.addEventListener('abort', () => queueMicrotask(release));
  return { key, fencingToken, signal: lost, isHeld, release, [Symbol.asyncDispose]: release };
}

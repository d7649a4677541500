import { codeOf, LatticeError } from '../base/errors/index.ts';
import { delay } from '../base/time/index.ts';
import type { KeyValue } from '../protocol/kv-store.ts';
import { isTransient, retrying } from './retry.ts';
import type { Session } from './session.ts';
import type { Coordinator } from './types.ts';

/*
 * The queue behind locks and elections (ZooKeeper's recipe, etcd's concurrency package). Each contender puts a session key under
 * a common prefix, and the one with the lowest create revision has the turn. Each waiter watches only its predecessor, so a
 * release wakes just one. The create revision is the fencing token: it is unique and increases with each turn.
 */

/** How often a key is read while the gateways have no room for a watch. */
const POLL_MS = 1_000;

export interface TurnOptions {
  /** Time to wait before LOCK_TIMEOUT. With 0, the turn is taken only if nobody is ahead. Default: no limit. */
  timeoutMs?: number;
  signal?: AbortSignal;
}

export interface Turn {
  key: string;
  /** The fencing token: strictly greater than that of any earlier holder of this lock or leadership. */
  fencingToken: number;
  /** Aborts with a LOCK_LOST error when the lock or leadership is lost or released. */
  lost: AbortSignal;
  /** Whether the lock or leadership is still held. Checks the clock, so it is correct after a process pause. */
  isHeld(): boolean;
  /** Releases the lock or leadership, and resolves once the next waiter can take it. Idempotent. */
  leave(): Promise<void>;
}

/**
 * Joins the queue of a lock or election under `prefix`, and waits to reach its front. Rejects with LOCK_TIMEOUT on timeout or
 * abort, or LEASE_NOT_FOUND if the session is lost; either way its queue entry is removed.
 */
export async function takeTurn(
  session: Session,
  prefix: string,
  value: string,
  { timeoutMs, signal }: TurnOptions = {},
): Promise<Turn> {
  const { clock } = session.deps;
  const abandoned = new AbortController();
  const timer = timeoutMs ? clock.setTimer(timeoutMs, () => abandoned.abort()) : undefined;
  const ended = AbortSignal.any([abandoned.signal, session.lost, ...(signal === undefined ? [] : [signal])]);
  const key = prefix + session.nextPlace();
  let isInDoubt = true;
  try {
    const createRevision = await join(session, key, value, ended);
    isInDoubt = false;
    await waitForTurn(session, prefix, { key, createRevision }, ended, () => timeoutMs === 0 && abandoned.abort());
    if (session.isLost) throw session.lost.reason;
    return holdTurn(session, { key, createRevision });
  } catch (error) {
    // Remove our queue entry without waiting: the caller has given up, and the coordinator may be unreachable.
    void (isInDoubt ? withdraw(session, key) : session.discard(key)).catch(() => {});
    if (session.isLost) throw session.lost.reason;
    if (!ended.aborted) throw error;
    const detail = signal?.aborted ? 'was cancelled' : `timed out after ${timeoutMs} ms`;
    throw new LatticeError('LOCK_TIMEOUT', `Waiting for the lock ${prefix} ${detail}.`, { cause: error });
  } finally {
    timer?.cancel();
  }
}

/** Creates the key exactly once despite retries. Resolves with its create revision. */
async function join(session: Session, key: string, value: string, signal: AbortSignal): Promise<number> {
  return retrying(session.deps, signal, async () => {
    const { succeeded, revision, results } = await session.coordinator.transaction(
      {
        compare: [
          { key, target: 'createRevision', op: '=', value: 0 },
          { key: withdrawnKey(key), target: 'createRevision', op: '=', value: 0 },
        ],
        success: [{ op: 'put', key, value, leaseId: session.leaseId }],
        failure: [{ op: 'get', range: { key } }],
      },
      { signal },
    );
    if (succeeded) return revision;
    const [found] = results;
    if (found?.op !== 'get' || found.keyValues[0] === undefined) throw placeGone(key);
    return found.keyValues[0].createRevision;
  });
}

/** Cancels a queue entry that may or may not have been written. If its write arrives late, it finds a marker key and does nothing. */
async function withdraw(session: Session, key: string): Promise<void> {
  await session.untilLost(() =>
    session.coordinator.transaction(
      {
        compare: [],
        success: [
          { op: 'put', key: withdrawnKey(key), value: '', leaseId: session.leaseId },
          { op: 'delete', range: { key } },
        ],
        failure: [],
      },
      { signal: session.lost },
    ),
  );
}

export function withdrawnKey(key: string): string {
  return `withdrawn/${key}`;
}

type Place = Pick<KeyValue, 'key' | 'createRevision'>;

async function waitForTurn(
  session: Session,
  prefix: string,
  place: Place,
  signal: AbortSignal,
  onWait: () => void,
): Promise<void> {
  for (;;) {
    const { keyValues } = await retrying(session.deps, signal, () => session.coordinator.range({ prefix }, { signal }));
    const predecessor = predecessorOf(place, keyValues);
    if (predecessor === undefined) return;
    onWait();
    await whenDeleted(session, predecessor, signal);
    signal.throwIfAborted();
  }
}

/** The queue entry just ahead of ours; undefined if ours is first. Throws LEASE_NOT_FOUND if our own entry is gone. */
function predecessorOf(place: Place, keyValues: readonly KeyValue[]): KeyValue | undefined {
  if (!keyValues.some((one) => isSameCreation(one, place))) throw placeGone(place.key);
  let predecessor: KeyValue | undefined;
  for (const one of keyValues) {
    if (one.createRevision >= place.createRevision) continue;
    if (predecessor === undefined || one.createRevision > predecessor.createRevision) predecessor = one;
  }
  return predecessor;
}

function holdTurn(session: Session, place: Place): Turn {
  const ended = new AbortController();
  const lose = (why: string, cause?: unknown): void =>
    ended.abort(new LatticeError('LOCK_LOST', `The lock ${place.key} ${why}.`, { cause }));
  const loseSession = (): void => lose('was lost when its session ended', session.lost.reason);
  session.lost.addEventListener('abort', loseSession, { once: true, signal: ended.signal });
  // Watch our own key, since an operator may delete it to evict a hung holder.
  whenDeleted(session, place, ended.signal).then(
    () => lose('was lost: its key was deleted'),
    (error) => lose('cannot be watched', error),
  );
  return {
    key: place.key,
    fencingToken: place.createRevision,
    lost: ended.signal,
    isHeld: () => !ended.signal.aborted && !session.isLost,
    async leave() {
      lose('was released');
      await session.discard(place.key);
    },
  };
}

/** Resolves when the key is deleted or recreated, or the signal aborts. */
async function whenDeleted(session: Session, place: Place, signal: AbortSignal): Promise<void> {
  const range = { key: place.key };
  while (!signal.aborted) {
    try {
      const { keyValues, revision } = await retrying(session.deps, signal, () =>
        session.coordinator.range(range, { signal }),
      );
      if (!keyValues.some((one) => isSameCreation(one, place))) return;
      if (await sawDelete(session.coordinator, range, revision + 1, signal)) return;
    } catch (error) {
      if (signal.aborted) return;
      // After a refused watch, a compaction or a transient error, loop and reread the key.
      if (codeOf(error) === 'QUOTA_EXCEEDED') await delay(session.deps.clock, POLL_MS, signal);
      else if (codeOf(error) !== 'REVISION_COMPACTED' && !isTransient(error)) throw error;
    }
  }
}

async function sawDelete(
  coordinator: Coordinator,
  range: { key: string },
  fromRevision: number,
  signal: AbortSignal,
): Promise<boolean> {
  for await (const { events } of coordinator.watch(range, { fromRevision, signal })) {
    if (events.some(({ type }) => type === 'delete')) return true;
  }
  return false;
}

function isSameCreation(one: Place, other: Place): boolean {
  return one.key === other.key && one.createRevision === other.createRevision;
}

function placeGone(key: string): LatticeError {
  return new LatticeError('LEASE_NOT_FOUND', `The lock queue entry ${key} was deleted.`);
}

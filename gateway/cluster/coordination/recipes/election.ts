import { codeOf, LatticeError } from '../../../../core/base/errors/index.ts';
import { isTransient, type RecipeDeps, retrying } from '../../../../core/coordination/retry.ts';
import type { Session } from '../../../../core/coordination/session.ts';
import { type Turn, type TurnOptions, takeTurn } from '../../../../core/coordination/turn.ts';
import type { CallOptions, Coordinator } from '../../../../core/coordination/types.ts';
import type { KeyValue, WatchEvent } from '../../../../core/protocol/kv-store.ts';

export interface Leader {
  /** The value that the leader campaigned with or last proclaimed. */
  value: string;
  fencingToken: number;
}

export interface Leadership {
  /** Send this with every operation of the leader. Strictly greater than the token of any earlier leader. */
  fencingToken: number;
  /** Aborts with a LOCK_LOST error when leadership is lost or resigned. */
  lost: AbortSignal;
  /** Checks the lease against the clock. True is no guarantee: the process may pause before it acts. */
  isHeld(): boolean;
  /** Changes the value that observers see. Rejects with FENCED if leadership was lost. */
  proclaim(value: string, options?: CallOptions): Promise<void>;
  /** Gives up leadership. Idempotent. */
  resign(): Promise<void>;
}

/** Elects one leader at a time, in order of arrival. */
export class Election {
  readonly #prefix: string;

  constructor(name: string) {
    this.#prefix = `elections/${encodeURIComponent(name)}/`;
  }

  /** Resolves once elected. Rejects with LOCK_TIMEOUT on timeout or cancellation, or LEASE_NOT_FOUND if the session is lost. */
  async campaign(session: Session, value: string, options: TurnOptions = {}): Promise<Leadership> {
    return leadership(session, await takeTurn(session, this.#prefix, value, options));
  }

  async leader(coordinator: Coordinator, options: CallOptions = {}): Promise<Leader | undefined> {
    return oldest((await coordinator.range({ prefix: this.#prefix }, options)).keyValues);
  }

  /** Yields the current leader and every change, with undefined for no leader, until the signal aborts. */
  async *observe(
    coordinator: Coordinator,
    deps: RecipeDeps,
    signal: AbortSignal,
  ): AsyncGenerator<Leader | undefined, void, void> {
    const range = { prefix: this.#prefix };
    let seen: Leader | 'nothing yet' | undefined = 'nothing yet';
    while (!signal.aborted) {
      try {
        const { keyValues, revision } = await retrying(deps, signal, () => coordinator.range(range, { signal }));
        const places = new Map(keyValues.map((one) => [one.key, one]));
        let leader = oldest(places.values());
        if (!isSame(leader, seen)) yield leader;
        seen = leader;
        for await (const { events } of coordinator.watch(range, { fromRevision: revision + 1, signal })) {
          for (const event of events) follow(places, event);
          leader = oldest(places.values());
          if (!isSame(leader, seen)) yield leader;
          seen = leader;
        }
      } catch (error) {
        if (signal.aborted) return;
        // After a history compaction or a transient error, loop and reread the leader.
        if (codeOf(error) !== 'REVISION_COMPACTED' && !isTransient(error)) throw error;
      }
    }
  }
}

function leadership(session: Session, turn: Turn): Leadership {
  const { key, fencingToken, lost } = turn;
  return {
    fencingToken,
    lost,
    isHeld: () => turn.isHeld(),
    async proclaim(value, options = {}) {
      const { succeeded } = await session.coordinator.transaction(
        {
          compare: [{ key, target: 'createRevision', op: '=', value: fencingToken }],
          success: [{ op: 'put', key, value, leaseId: session.leaseId }],
          failure: [],
        },
        options,
      );
      if (!succeeded) throw new LatticeError('FENCED', `The leadership of ${key} has ended.`);
    },
    resign: () => turn.leave(),
  };
}

function follow(places: Map<string, KeyValue>, event: WatchEvent): void {
  if (event.type === 'put') places.set(event.keyValue.key, event.keyValue);
  else places.delete(event.key);
}

function oldest(places: Iterable<KeyValue>): Leader | undefined {
  let first: KeyValue | undefined;
  for (const place of places) {
    if (first === undefined || place.createRevision < first.createRevision) first = place;
  }
  return first && { value: first.value, fencingToken: first.createRevision };
}

function isSame(leader: Leader | undefined, seen: Leader | 'nothing yet' | undefined): boolean {
  if (leader === undefined || seen === undefined || seen === 'nothing yet') return leader === seen;
  return leader.fencingToken === seen.fencingToken && leader.value === seen.value;
}

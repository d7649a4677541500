import { type Delta, keepsSiblings, type ReplicaId, type State } from '../core/index.ts';
import type { SyncRefusal } from './messages.ts';

/** The collection in which each replica registers its id with its first write, so that peers accept it later. */
export const INTRODUCTIONS = 'replica';

export interface DeltaChecks {
  state: Pick<State, 'counterOf' | 'doc'>;
  acceptsTimestamp: (stampMs: number, peer: string) => boolean;
  isAgreed: (replica: ReplicaId) => boolean;
}

/** The reason to reject a whole delta, or undefined to accept it. */
export function checkDelta(
  { from, to, entries }: Pick<Delta, 'from' | 'to' | 'entries'>,
  checks: DeltaChecks,
  peer: string,
): SyncRefusal | undefined {
  const introduced = new Set<string>();
  let stampMs = 0;
  for (const entry of entries) {
    if (entry.collection === INTRODUCTIONS) introduced.add(entry.key);
    // Check only the timestamps of last-writer-wins registers; other CRDT types are not ordered by them.
    if (entry.stampMs > stampMs && !keepsSiblings(entry.leaf)) stampMs = entry.stampMs;
  }
  for (const [replica, counter] of to) {
    const isNews = counter > (from.get(replica) ?? 0) && checks.state.counterOf(replica) === 0;
    if (!isNews || introduced.has(replica) || checks.isAgreed(replica)) continue;
    if (checks.state.doc(INTRODUCTIONS, replica) === undefined) return 'unknownReplica';
  }
  return checks.acceptsTimestamp(stampMs, peer) ? undefined : 'futureStamp';
}

import { type Delta, keepsSiblings, type ReplicaId, type State } from '../core/index.ts';
import type { SyncRefusal } from './messages.ts';

/** Where each replica introduces itself with its first write, under its name. Whoever hears of it later knows it by that. */
export const INTRODUCTIONS = 'replica';

export interface DeltaChecks {
  state: Pick<State, 'counterOf' | 'doc'>;
  believes: (stampMs: number, peer: string) => boolean;
  isAgreed: (replica: ReplicaId) => boolean;
}

/** Why nothing of a delta is taken; undefined when it may be joined. */
export function checkDelta(
  { from, to, entries }: Pick<Delta, 'from' | 'to' | 'entries'>,
  checks: DeltaChecks,
  peer: string,
): SyncRefusal | undefined {
  const introduced = new Set<string>();
  let stampMs = 0;
  for (const entry of entries) {
    if (entry.collection === INTRODUCTIONS) introduced.add(entry.key);
    // Where values stand side by side no stamp decides.
    if (entry.stampMs > stampMs && !keepsSiblings(entry.leaf)) stampMs = entry.stampMs;
  }
  for (const [replica, counter] of to) {
    const isNews = counter > (from.get(replica) ?? 0) && checks.state.counterOf(replica) === 0;
    if (!isNews || introduced.has(replica) || checks.isAgreed(replica)) continue;
    if (checks.state.doc(INTRODUCTIONS, replica) === undefined) return 'unknownReplica';
  }
  return checks.believes(stampMs, peer) ? undefined : 'futureStamp';
}

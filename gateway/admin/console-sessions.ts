import { mergeSessions, type SessionEntry, sessionListSchema } from '../../core/auth/index.ts';
import type { Coordinator } from '../cluster/coordination/index.ts';

const PREFIX = 'lattice/users/v1/sessions/';
const TIMEOUT_MS = 1_000;

/** Merges a console's copy of a user's sessions into the KV store, and returns what is stored. */
export async function storeSessions(
  group: Coordinator,
  { username, sessions, isLocal }: { username: string; sessions: SessionEntry[]; isLocal: boolean },
): Promise<SessionEntry[]> {
  const key = PREFIX + username;
  for (;;) {
    const before = await group.get(key, {
      consistency: isLocal ? 'serializable' : 'linearizable',
      timeoutMs: TIMEOUT_MS,
    });
    const stored = sessionListSchema.parse(JSON.parse(before?.value ?? '[]'));
    const value = JSON.stringify(mergeSessions(stored, sessions));
    if (isLocal || value === JSON.stringify(stored)) return stored;
    await group.transaction({
      compare: [{ key, target: 'modRevision', op: '=', value: before?.modRevision ?? 0 }],
      success: [{ op: 'put', key, value }],
      failure: [],
    });
    // Raft saves its commit index only with the next entry. Without one, a node that restarts alone would forget a logout.
    await group.put(PREFIX, '[]');
  }
}

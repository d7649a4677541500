import { mergeSessions, type SessionEntry, sessionListSchema } from '../../../core/auth/index.ts';
import { tryParseJson } from '../../../core/bytes/index.ts';
import type { Coordinator, KeyValue } from '../../cluster/coordination/index.ts';

const PREFIX = 'lattice/users/v1/sessions/';
const TIMEOUT_MS = 1_000;

/** For a restore: ends a key's sessions and drops invitations, since either may have been revoked or used after the backup. */
export function withoutLogins(entry: KeyValue): KeyValue[] {
  if (!entry.key.startsWith(PREFIX)) return entry.key.startsWith('lattice/users/') ? [] : [entry];
  const sessions = tryParseJson(entry.value, sessionListSchema) ?? [];
  return [{ ...entry, value: JSON.stringify(sessions.map((session) => ({ ...session, isEnded: true }))) }];
}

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

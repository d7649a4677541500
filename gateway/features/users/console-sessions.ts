import { isDeepStrictEqual } from 'node:util';
import { mergeSessions, type SessionEntry, sessionListSchema } from '../../../core/auth/index.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import type { Coordinator, KeyValue } from '../../cluster/coordination/index.ts';
import type { Collection, Declaration } from '../../collections/index.ts';

const TIMEOUT_MS = 1_000;
/** The time of the last restore. The backup lacks the sessions that were opened after it, and whether they have ended. */
const RESTORED_KEY = 'lattice/users/v1/restored';

export const SESSIONS: Declaration<SessionEntry[]> = {
  name: 'session',
  prefix: 'lattice/users/v1/sessions/',
  schema: sessionListSchema,
  grantsAccess: true,
  // Restoring a backup ends all sessions, since a user may have logged out after the backup. If only the KV store has lost changes (a
  // rollback), the sessions are kept, since the consoles' own copies still show which have ended.
  restored: (all, cause) => (cause === 'rollback' ? all : all.map((session) => ({ ...session, isEnded: true }))),
};

/** Adds the time of a restore to its KV entries. */
export function withRestoreTime(entries: KeyValue[], nowMs: number): KeyValue[] {
  const mark = { key: RESTORED_KEY, value: String(nowMs), createRevision: 1, modRevision: 1, version: 1, leaseId: '' };
  return [...entries.filter(({ key }) => key !== RESTORED_KEY), mark];
}

/** Ends those of the sessions that are from before the last restore. A restore with a clock that was ahead must lock nobody out. */
export async function sinceRestore(
  sessions: SessionEntry[],
  group: Pick<Coordinator, 'range'>,
  nowMs: number,
): Promise<SessionEntry[]> {
  if (sessions.length === 0) return sessions;
  const read = { consistency: 'serializable', timeoutMs: TIMEOUT_MS } as const;
  const found = await group.range({ key: RESTORED_KEY }, read).catch(() => undefined);
  const restoredMs = Number(found?.keyValues[0]?.value);
  return sessions.map((each) =>
    each.openedMs < restoredMs && restoredMs <= nowMs ? { ...each, isEnded: true } : each,
  );
}

/** Merges a console's copy of a user's sessions into the KV store, and returns what is stored. With `isLocal`, it only adds the ended ones to the result. */
export async function storeSessions(
  all: Collection<SessionEntry[]>,
  { username, sessions, isLocal }: { username: string; sessions: SessionEntry[]; isLocal: boolean },
): Promise<SessionEntry[]> {
  const consistency = isLocal ? 'serializable' : 'linearizable';
  const { records, damaged } = await all.read({ consistency, timeoutMs: TIMEOUT_MS }, username);
  if (damaged.includes(username)) throw new LatticeError('CONFIG_INVALID', `The sessions of ${username} are damaged.`);
  const stored = records.get(username) ?? [];
  if (isLocal)
    return mergeSessions(
      stored,
      sessions.filter(({ isEnded }) => isEnded),
    );
  if (isDeepStrictEqual(mergeSessions(stored, sessions), stored)) return stored;
  return all.change(username, undefined, (latest = []) => mergeSessions(latest, sessions));
}

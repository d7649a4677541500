import { z } from 'zod';

/** A user has at most this many long and this many short sessions, ended ones included. A further login ends the oldest. */
export const SESSIONS_MAX = 100;

const entrySchema = z.object({
  id: z.string().max(16),
  /** Orders a user's logins, also when a clock has stepped back. */
  order: z.number(),
  openedMs: z.number(),
  isLong: z.boolean(),
  /** Identifies the password that opened the session, without revealing it. */
  credential: z.string().max(8),
  browser: z.string().max(40),
  isEnded: z.boolean(),
});
export type SessionEntry = z.infer<typeof entrySchema>;
export const sessionListSchema = z.array(entrySchema).max(2 * SESSIONS_MAX);

/** Merges copies of one user's console sessions, newest first. It reads no clock, and no order of merges reopens a session. */
export function mergeSessions(...lists: (readonly SessionEntry[])[]): SessionEntry[] {
  const byId = new Map<string, SessionEntry>();
  for (const entry of lists.flat()) if (!byId.get(entry.id)?.isEnded) byId.set(entry.id, entry);
  const counts = { long: 0, short: 0 };
  return [...byId.values()]
    .sort((a, b) => b.order - a.order || (a.id < b.id ? -1 : 1))
    .filter(({ isLong }) => ++counts[isLong ? 'long' : 'short'] <= SESSIONS_MAX);
}

import type { AccountRecord } from './account-record.ts';

/** Accounts that can be found without reading all others. The group `hub.` has those whose names begin so. */
export type AccountGroup = 'users' | 'polled' | 'uploaders' | 'receivers' | `${string}.`;

/** `a` and `a.b` for `a.b.c`. */
export function parentsOf(name: string): string[] {
  return Array.from(name.matchAll(/\./g), ({ index }) => name.slice(0, index));
}

/** Removed accounts stay in their groups. The record of scope facts, which grows with the fleet, is in none. */
export function groupsOf(name: string, record: AccountRecord): AccountGroup[] {
  const groups = parentsOf(name).map((parent): AccountGroup => `${parent}.`);
  const wasUser = record.role !== 'device' || record.removedMs !== undefined;
  if (wasUser && record['facts'] === undefined) groups.push('users');
  if (record.poll !== undefined) groups.push('polled');
  if (record.httpKind !== undefined) groups.push('uploaders');
  if (record.isReceiver && record.role === 'device') groups.push('receivers');
  return groups;
}

import type { AccountDirectory } from '../../../../core/auth/index.ts';
import type { ContactRecord } from '../records.ts';

/* A contact that a staff user adds for themselves gets only the alerts that this user may see. Permissions are checked at each delivery. */

export interface People {
  accounts(): AccountDirectory;
}

/** When this username was last removed. The time distinguishes a user from an earlier one of the same name. */
export const removalOf = (user: string, people?: People) => people?.accounts().records.get(user)?.removedMs;

export function hasLeft({ user = '', userRemovedMs }: ContactRecord, people?: People): boolean {
  const record = people?.accounts().records.get(user);
  return record !== undefined && (record.isRemoved || removalOf(user, people) !== userRemovedMs);
}

export function accountOf(contact: ContactRecord, people?: People) {
  const accounts = people?.accounts();
  return accounts?.isComplete && !hasLeft(contact, people) ? accounts.users.get(contact.user ?? '') : undefined;
}

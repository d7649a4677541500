import type { AccountDirectory } from '../../../../core/auth/index.ts';
import { LatticeError } from '../../../../core/base/errors/index.ts';
import type { ContactRecord } from '../records.ts';

/* A staff user's own contact, or one that an operator adds for a user, gets only the alerts that the user may see at each delivery. */

export interface People {
  accounts(): AccountDirectory;
}

/** When this username was last removed. The time distinguishes a user from an earlier one of the same name. */
export const removalOf = (user: string, people?: People) => people?.accounts().records.get(user)?.removedMs;

export function hasLeft({ user = '', userRemovedMs }: Partial<ContactRecord>, people?: People): boolean {
  const record = people?.accounts().records.get(user);
  return record !== undefined && (record.isRemoved || removalOf(user, people) !== userRemovedMs);
}

export function accountOf(contact: ContactRecord, people?: People) {
  const accounts = people?.accounts();
  return accounts?.isComplete && !hasLeft(contact, people) ? accounts.users.get(contact.user ?? '') : undefined;
}

export function isScoped(contact: ContactRecord, people?: People): boolean {
  const account = accountOf(contact, people);
  return !!contact.isLimited && !hasLeft(contact, people) && (!account || !!account.scope);
}

/** Throws ACCOUNT_NOT_FOUND, also for the account of a device or a program, which has no scope to limit its contact. */
export function assertUser(user: string, people?: People): void {
  if (!['operator', 'staff', 'reader'].includes(people?.accounts().users.get(user)?.role ?? ''))
    throw new LatticeError('ACCOUNT_NOT_FOUND', `There is no user ${user}.`);
}

import { LatticeError } from '../base/errors/index.ts';
import type { AccountRecord } from './account-record.ts';
import { withRevocations } from './revocations.ts';
import { scopeSchema } from './scope.ts';

/** A change to an account. Fields that the change omits keep their stored values. */
export type AccountChange = Partial<AccountRecord> & Pick<AccountRecord, 'role' | 'isRemoved'>;

/** The record to store after a change. Throws USAGE. */
export function changedRecord(
  name: string,
  before: AccountRecord | undefined,
  change: AccountChange & { updatedMs: number },
): AccountRecord {
  const { scope, ...rest } = { ...before, ...change };
  const { role } = rest;
  if (rest.isRemoved && role !== 'device') rest.removedMs = change.removedMs ?? change.updatedMs;
  if (rest.isRemoved) return withRevocations(before, rest);
  // The built-in users cannot be restricted. Each node's configuration also defines them, and a password change there would override this
  // record, silently undoing the restriction.
  const isBuiltIn = (name === 'operator' || name === 'reader') && (scope || role === 'staff' || 'scope' in change);
  if (isBuiltIn && (scope || role !== name))
    throw new LatticeError('USAGE', `The built-in user ${name} keeps its role and sees all devices. Add another user.`);
  if (scope !== undefined && role !== 'staff' && role !== 'reader')
    throw new LatticeError('USAGE', `Only staff and readers can be limited to some devices, not the role ${role}.`);
  const isNew = (prefix: string): boolean => !before?.acl?.prefixes?.includes(prefix);
  if (rest.acl?.prefixes?.some(isNew) && (name === 'reader' || (role !== 'staff' && role !== 'reader')))
    throw new LatticeError('USAGE', `${name} cannot have a prefix. Use an account of its own with --role reader.`);
  assertDeniesHold(name, before, rest);
  return withRevocations(before, { ...rest, ...(scope && { scope: scopeSchema.parse(scope) }) });
}

/** Whether a deny may be meant to hide devices. */
export const isDeviceDeny = (filter: string): boolean => !filter.startsWith('$SYS/');

/** Readers and staff also read over HTTP, where there are no topics, so a deny would only seem to hide a device from them. Throws USAGE. */
export function assertDeniesHold(name: string, before: AccountRecord | undefined, after: AccountRecord): void {
  if (after.isRemoved || (after.role !== 'reader' && after.role !== 'staff')) return;
  // A demotion must never fail, so an operator's denies count as known.
  const known = before?.role === 'client' ? [] : (before?.acl?.deny ?? []);
  const added = after.acl?.deny.find((filter) => isDeviceDeny(filter) && !known.includes(filter));
  if (added === undefined) return;
  throw new LatticeError(
    'USAGE',
    `A deny of ${added} would not hide its devices from ${name}, who can also read them over HTTP.`,
    {
      remedy: `Choose the devices that ${name} sees, with --device or --location. For MQTT alone, use --role client with --subscribe and --deny.`,
    },
  );
}

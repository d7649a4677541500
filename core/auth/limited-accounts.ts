import { z } from 'zod';
import type { AccountRecord } from './account-record.ts';
import type { Account } from './accounts.ts';
import { type Scope, scopeSchema } from './scope.ts';

/*
 * A node on release 0.3.0 would ignore a user's scope, and would discard a record with the role `staff` and keep the previous one. So staff
 * and scoped users are stored as a `client` without a password, which such a node lets nobody log in as. Their real role, scope and
 * password hash are in the record's `limited` field.
 */
const limitedSchema = z.strictObject({
  role: z.enum(['staff', 'reader']),
  scope: scopeSchema.optional(),
  passwordHash: z.string().optional(),
});

export interface Login {
  role: Account['role'] | 'device';
  scope?: Scope | undefined;
  passwordHash?: string | undefined;
}

/**
 * An account's effective role, scope and password hash. Staff and users restricted to some devices are stored as a `client` without a
 * password, with the real values in `record.limited`. If that field is invalid, the result has no password hash, so nobody can log in.
 */
export function loginOf(record: AccountRecord): Login {
  const { role, passwordHash, limited } = record;
  const isLimited = role === 'client' && passwordHash === undefined;
  return (isLimited && limitedSchema.safeParse(limited).data) || { role, ...(passwordHash && { passwordHash }) };
}

/** The reverse of `loginOf`. */
export function withLogin(record: AccountRecord, { role, scope, passwordHash }: Login): AccountRecord {
  const { limited: _limited, passwordHash: _hash, ...rest } = record;
  if (role !== 'staff' && scope === undefined) return { ...rest, role, ...(passwordHash && { passwordHash }) };
  return { ...rest, role: 'client', limited: limitedSchema.parse({ role, scope, passwordHash }) };
}

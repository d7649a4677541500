import type { AccountDirectory } from '../../../core/auth/index.ts';
import type { LatticeError } from '../../../core/errors/index.ts';
import { WrongPasswordError } from '../../mqtt/auth/index.ts';

const UNKNOWN_ACCOUNT =
  'Unknown account, or wrong password for a device that was never added; `lattice device add` creates the account.';
export const OTHER_USERNAME = 'A client with this client id sent an unknown username.';

/** Why a known account's login failed, in more detail than the client receives. */
export function loginReason(error: LatticeError, name: string, directory: AccountDirectory): string {
  if (error.code !== 'AUTH_FAILED') return error.message;
  if (directory.records.get(name)?.isRemoved) return 'The account was removed.';
  if (!(error instanceof WrongPasswordError)) return error.message;
  if (directory.lockOuts.has(name)) return 'Wrong password, or one that `lattice device lock-out` revoked.';
  return 'Wrong password, or one that has been replaced.';
}

/** Why an unknown username's login failed. Must not quote the name. */
export function unknownUserReason({ code, message }: LatticeError): string {
  if (code === 'AUTH_FAILED') return UNKNOWN_ACCOUNT;
  return code === 'AUTH_THROTTLED' ? 'Too many failed logins.' : message;
}

import { isProcessName } from '../../core/auth/index.ts';
import { accountOf, BRIDGE_SESSION_PREFIX } from '../persistence/state/index.ts';

/** Whether a session key is a user's or a device's. Lattice's own clients and bridges recreate their sessions. */
export function isUserKey(key: string): boolean {
  return !key.startsWith(BRIDGE_SESSION_PREFIX) && !isProcessName(accountOf(key));
}

import type { AccountDirectory, Identity } from '../../../core/auth/index.ts';
import {
  accountOf,
  BRIDGE_SESSION_PREFIX,
  type BrokerState,
  clientIdOf,
  type Session,
} from '../../persistence/state/index.ts';
import { ANONYMOUS, isReserved } from './acl.ts';
import { type AccessPolicy, Permissions } from './permissions.ts';

type Policy = AccessPolicy & { directory: AccountDirectory };

const BRIDGE: Session['permissions'] = { mayRead: (topic) => !isReserved(topic), maySubscribe: () => true };

/** An offline session's permissions. Undefined for an account with only a derived password, whose role is unknown until login. */
export function storedPermissions(policy: Policy, key: string): Permissions | undefined {
  const identity = identityOf(policy.directory, accountOf(key));
  return identity && new Permissions(policy, identity, clientIdOf(key));
}

export function identityOf({ users, records }: AccountDirectory, username: string): Identity | undefined {
  if (username === ANONYMOUS.username) return ANONYMOUS;
  if (users.has(username)) return users.get(username);
  return records.has(username) ? { username, role: 'device' } : undefined;
}

/** Applies ACLs to stored sessions. Call before journal replay, so that forbidden messages cannot push others out of a full queue. */
export function restrictStoredSessions(state: BrokerState, policy: Policy): void {
  state.permissionsOf = ({ clientId, username }) => {
    if (username?.startsWith(BRIDGE_SESSION_PREFIX)) return BRIDGE;
    // Require the session key to name the owning account: in format 1 it is a bare client id, which may look like
    // another account's.
    return accountOf(clientId) === username ? storedPermissions(policy, clientId) : undefined;
  };
  for (const session of state.sessions.values()) session.permissions = state.permissionsOf(session);
}

export function forbiddenShares({ subscriptions, permissions }: Session): string[] {
  return [...subscriptions.keys()].filter(
    (filter) => filter.startsWith('$share/') && permissions?.maySubscribe(filter) === false,
  );
}

import { ADMIN_USERNAME, LOGIN_LINK_USER } from '../../core/auth/index.ts';
import { clip } from '../../core/inputs/trace/index.ts';
import { MESH_ROOT } from '../../core/protocol/index.ts';
import {
  type ClientList,
  type ClientsQuery,
  firstClients,
  type ListedClient,
} from '../../core/protocol/mqtt/clients.ts';
import { type AccessPolicy, permissionsOf } from '../mqtt/auth/index.ts';
import type { Connection } from '../mqtt/server/index.ts';
import { clientIdOf } from '../persistence/state/index.ts';

const FILTERS_LISTED_MAX = 3;
const INTERNAL_ROLES = ['gateway', 'console', 'store'];

/**
 * Lists what the user could learn from traces, and from the `$SYS` events that name client ids and subscriptions. Those events name no
 * account, and the login link cannot trace, so only an operator with an account sees which user a client is.
 */
export function listClients(
  policy: AccessPolicy & { id: string },
  connections: readonly Connection[],
  { user, query }: ClientsQuery,
): ClientList {
  const { id: broker, site } = policy;
  const permissions = permissionsOf(policy, user);
  if (!permissions.mayRead(`$SYS/${broker}/new/subscribes`)) return { clients: [], total: 0 };
  const seesUsers = user.role === 'operator' && user.username !== LOGIN_LINK_USER;
  const wanted = query.trim().toLowerCase();
  const matches = (text: string): boolean => text.toLowerCase().includes(wanted);
  const found = connections.flatMap(({ identity, sender }) => {
    if (identity === undefined || sender === undefined) return [];
    const [{ username, role }, { session }] = [identity, sender];
    if (user.role !== 'operator' && role !== 'device' && role !== 'client') return [];
    if (!permissions.mayRead(`${MESH_ROOT}/${site}/${username}/state`)) return [];
    const id = clip(clientIdOf(session.clientId));
    const isInternal = INTERNAL_ROLES.includes(role) || username === ADMIN_USERNAME;
    const kind: ListedClient['kind'] = isInternal ? 'internal' : role === 'device' ? 'device' : 'user';
    const account = kind !== 'user' || seesUsers ? username : '';
    if (![id, account, broker, ...(wanted ? session.subscriptions.keys() : [])].some(matches)) return [];
    return { id, account, broker, kind, queued: session.queue.waiting, session };
  });
  const clients = firstClients(found).map(({ session: { subscriptions, queue }, ...client }) => {
    const sorted = [...subscriptions.keys()].sort((a, b) => Number(matches(b)) - Number(matches(a)));
    const filters = sorted.slice(0, FILTERS_LISTED_MAX).map((filter) => clip(filter));
    return {
      ...client,
      subscriptions: subscriptions.size,
      filters,
      inflight: queue.inflightSize,
      dropped: queue.dropped,
    };
  });
  return { clients, total: found.length };
}

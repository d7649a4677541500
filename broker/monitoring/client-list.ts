import { ADMIN_USERNAME } from '../../core/auth/index.ts';
import { type ClientList, type ClientsQuery, firstClients, type ListedClient } from '../../core/protocol/clients.ts';
import { MESH_ROOT } from '../../core/protocol/index.ts';
import { clip } from '../../core/trace/index.ts';
import { type AccessPolicy, permissionsOf } from '../mqtt/auth/index.ts';
import type { Connection } from '../mqtt/server/index.ts';
import { clientIdOf } from '../session-migration/index.ts';

const FILTERS_LISTED_MAX = 3;
const INTERNAL_ROLES = ['gateway', 'console', 'store'];

/** A user sees the accounts whose logins a trace would show, and only with access to the `$SYS` events that name subscriptions. */
export function listClients(
  policy: AccessPolicy & { id: string },
  connections: readonly Connection[],
  { user, query }: ClientsQuery,
): ClientList {
  const { id: broker, site } = policy;
  const permissions = permissionsOf(policy, user);
  if (!permissions.mayRead(`$SYS/${broker}/new/subscribes`)) return { clients: [], total: 0 };
  const wanted = query.trim().toLowerCase();
  const matches = (text: string): boolean => text.toLowerCase().includes(wanted);
  const found = connections.flatMap(({ identity, sender }) => {
    if (identity === undefined || sender === undefined) return [];
    const [{ username: account, role }, { session }] = [identity, sender];
    if (user.role !== 'operator' && role !== 'device' && role !== 'client') return [];
    if (!permissions.mayRead(`${MESH_ROOT}/${site}/${account}/state`)) return [];
    const id = clip(clientIdOf(session.clientId));
    if (![id, account, broker, ...(wanted ? session.subscriptions.keys() : [])].some(matches)) return [];
    const isInternal = INTERNAL_ROLES.includes(role) || account === ADMIN_USERNAME;
    const kind: ListedClient['kind'] = isInternal ? 'internal' : role === 'device' ? 'device' : 'user';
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

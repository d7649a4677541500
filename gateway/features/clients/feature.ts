import type { Identity } from '../../../core/auth/index.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { CLIENTS } from '../../../core/operations/clients.ts';
import { type ClientsQuery, firstClients } from '../../../core/protocol/mqtt/clients.ts';
import { adminAccess, router } from '../../api/index.ts';
import { defineFeature, type Needs } from '../../wiring/index.ts';

const BROKER_TIMEOUT_MS = 3_000;

/** Lists the MQTT clients of the site's brokers. Each request asks the brokers; nothing is tracked in between. */
export const clients = defineFeature({
  name: 'clients',
  needs: ['broker'],
  start: (site) => ({
    routes: (app) =>
      router(app)(CLIENTS.list, ({ query }, { identity }) => {
        const { username, role } = identity as Identity;
        return askBrokers(site, { ...query, user: { username, role } });
      }),
  }),
});

async function askBrokers({ config, broker: { feed } }: Needs<'broker'>, clients: ClientsQuery) {
  const listed = await feed.request({ type: 'origins' }, BROKER_TIMEOUT_MS);
  if (listed.type !== 'origins') throw new LatticeError('UNREACHABLE', `${config.id} is not connected to a broker.`);
  // The federation does not know a broker that has never been linked.
  const configured = config.admin ? adminAccess(config).describe().brokers : [];
  const ids = [...new Set([...listed.origins, ...configured].map(({ id }) => id))].sort();
  const results = await Promise.all(
    ids.map((origin) => feed.request({ type: 'clients', origin, clients }, BROKER_TIMEOUT_MS)),
  );
  const lists = results.filter((result) => result.type === 'clients');
  return {
    clients: firstClients(lists.flatMap((list) => list.clients)),
    total: lists.reduce((sum, { total }) => sum + total, 0),
    unreachable: ids.filter((_, at) => results[at]?.type === 'error'),
  };
}

import { LatticeError, messageOf } from '../../core/base/errors/index.ts';
import type { GatewayStatus, ShardsView } from '../../core/protocol/index.ts';
import type { Endpoints } from '../../core/site/local-mesh/index.ts';
import { gatewayShards, gatewayStatus } from './gateway-api.ts';

export interface MeshShards {
  map: ShardsView;
  gateways: readonly GatewayStatus[];
}

/** Uses the newest shard map of any gateway. Throws UNREACHABLE if no gateway returns a map. */
export async function meshShards(endpoints: Endpoints): Promise<MeshShards> {
  const [views, statuses] = await Promise.all([
    Promise.allSettled(endpoints.gateways.map((gateway) => gatewayShards(endpoints, gateway))),
    Promise.allSettled(endpoints.gateways.map((gateway) => gatewayStatus(endpoints, gateway))),
  ]);
  const maps = views.flatMap((view) => (view.status === 'fulfilled' ? [view.value] : []));
  const map = maps.toSorted((a, b) => b.epoch - a.epoch)[0];
  if (map === undefined) {
    const reasons = views.flatMap((view) => (view.status === 'rejected' ? [messageOf(view.reason)] : []));
    throw new LatticeError('UNREACHABLE', reasons.join(' '));
  }
  return { map, gateways: statuses.flatMap((status) => (status.status === 'fulfilled' ? [status.value] : [])) };
}

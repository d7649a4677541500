import { repeat, systemClock, type Timer } from '../../../core/base/time/index.ts';
import { gatewayShards, gatewayStatus } from '../../clients/gateway-api.ts';
import type { LocalMesh } from './operations.ts';

const POLL_INTERVAL_MS = 500;

export function watchFailovers({ endpoints }: LocalMesh, onEvent: (text: string) => void): Timer {
  let term = 0;
  let ownership = '';
  const poll = async (gateway: (typeof endpoints.gateways)[number]): Promise<void> => {
    const { agreement } = await gatewayStatus(endpoints, gateway);
    if (agreement.role !== 'leader' || agreement.term < term) return;
    if (agreement.term > term) onEvent(`${gateway.id} is the leader in term ${agreement.term}`);
    term = agreement.term;
    const { shards } = await gatewayShards(endpoints, gateway);
    const owned = endpoints.gateways
      .map(({ id }) => `${id} ${shards.filter(({ owner }) => owner === id).length}`)
      .join(', ');
    if (shards.length === 0 || owned === ownership) return;
    ownership = owned;
    onEvent(`shards: ${owned}`);
  };
  // Does not await the polls, so that a gateway that is down or frozen cannot delay polling the others.
  return repeat(systemClock, POLL_INTERVAL_MS, () => void Promise.allSettled(endpoints.gateways.map(poll)));
}

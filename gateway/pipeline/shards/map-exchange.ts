import { tryParseJson } from '../../../core/bytes/index.ts';
import { encodeShardMap, type ShardMap, shardMapSchema } from '../../../core/protocol/index.ts';
import type { Transport } from '../../cluster/transport/index.ts';
import type { ShardService } from './shard-service.ts';

const CHANNEL = 'shard-map';

/**
 * Lets gateways compare their shard maps when they connect. Gateways that stopped during a move have saved different maps, which would
 * give a shard two owners, or none, for as long as the KV store is unavailable. Returns a function that ends the exchange.
 */
export function exchangeMaps(
  transport: Pick<Transport, 'send' | 'onFrame' | 'onPeerUp' | 'isUp'>,
  service: Pick<ShardService, 'latest' | 'offer'>,
): () => void {
  const send = (peer: string): void => {
    if (service.latest !== undefined) transport.send(peer, CHANNEL, Buffer.from(encodeShardMap(service.latest)));
  };
  const receive = (peer: string, map: ShardMap | undefined): void => {
    if (map === undefined) return;
    if (map.epoch < (service.latest?.epoch ?? 0)) send(peer);
    else service.offer(map);
  };
  const stops = [
    transport.onFrame(CHANNEL, (peer, bytes) => receive(peer, tryParseJson(bytes, shardMapSchema))),
    transport.onPeerUp((peer) => {
      if (service.latest?.members.includes(peer)) send(peer);
    }),
  ];
  for (const peer of service.latest?.members ?? []) if (transport.isUp(peer)) send(peer);
  return () => {
    for (const stop of stops) stop();
  };
}

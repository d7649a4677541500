import { tryParseJson } from '../../../core/base/bytes/index.ts';
import { encodeShardMap, type ShardMap, shardMapSchema } from '../../../core/protocol/index.ts';
import type { Transport } from '../../cluster/transport/index.ts';
import type { ShardService } from './shard-service.ts';

const CHANNEL = 'shard-map';

/**
 * Lets gateways compare their shard maps when they connect. Gateways that stopped during a move have saved different maps, which would
 * give a shard two owners, or none, for as long as the KV store is unavailable. `members` lists the gateways that this one knows,
 * including itself. Returns a function that ends the exchange.
 */
export function exchangeMaps(
  transport: Pick<Transport, 'send' | 'onFrame' | 'onPeerUp' | 'isUp'>,
  service: Pick<ShardService, 'latest' | 'offer'>,
  members: () => readonly string[],
): () => void {
  const send = (peer: string): void => {
    if (service.latest !== undefined && members().includes(peer) && transport.isUp(peer))
      transport.send(peer, CHANNEL, Buffer.from(encodeShardMap(service.latest)));
  };
  const receive = (peer: string, map: ShardMap | undefined): void => {
    if (map === undefined) return;
    if (map.epoch < (service.latest?.epoch ?? 0)) send(peer);
    // Refuses a map with an unknown gateway, whose shards this one would not take over if it failed.
    else if (map.members.every((name) => members().includes(name)) && service.offer(map)) members().forEach(send);
  };
  const stops = [
    transport.onFrame(CHANNEL, (peer, bytes) => receive(peer, tryParseJson(bytes, shardMapSchema))),
    transport.onPeerUp(send),
  ];
  members().forEach(send);
  return () => {
    for (const stop of stops) stop();
  };
}

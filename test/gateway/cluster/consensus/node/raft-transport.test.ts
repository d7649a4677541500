import { expect, it } from 'vitest';
import { VirtualClock } from '../../../../../core/time/index.ts';
import { RaftTransport } from '../../../../../gateway/cluster/consensus/node/raft-transport.ts';
import type { Peer, Transport } from '../../../../../gateway/cluster/transport/index.ts';

it('members are reached where they are by now, and else where the group has agreed on', () => {
  const peers: Peer[] = [];
  const transport = { setPeer: (peer: Peer) => peers.push(peer) } as unknown as Transport;
  const nothing = (): void => {};
  const raftTransport = new RaftTransport({
    ...{ name: 'g1', addresses: new Map([['g2', '10.0.0.2:9002']]), transport, clock: new VirtualClock() },
    ...{ onMessage: nothing, onUnreachable: nothing, onDead: nothing, onSnapshotSent: nothing },
  });
  raftTransport.setMembers(
    ['g1', 'g2', 'g3'].map((name, at) => ({ id: at + 1, name, address: `127.0.0.1:${8001 + at}`, role: 'voter' })),
  );
  expect(peers).toEqual([
    { name: 'g2', host: '10.0.0.2', port: 9002 },
    { name: 'g3', host: '127.0.0.1', port: 8003 },
  ]);
});

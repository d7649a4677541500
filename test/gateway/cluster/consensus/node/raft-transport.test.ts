import { expect, it } from 'vitest';
import { VirtualClock } from '../../../../../core/base/time/index.ts';
import { encodeMessage } from '../../../../../gateway/cluster/consensus/codec/index.ts';
import { RaftTransport } from '../../../../../gateway/cluster/consensus/node/raft-transport.ts';
import { newMessage } from '../../../../../gateway/cluster/consensus/raft/message.ts';
import type { Peer, Transport } from '../../../../../gateway/cluster/transport/index.ts';

it('members are reached at their current address, else at the committed one', () => {
  const peers: Peer[] = [];
  const transport = { setPeer: (peer: Peer) => peers.push(peer) } as unknown as Transport;
  const nothing = (): void => {};
  const raftTransport = new RaftTransport({
    name: 'g1',
    addresses: new Map([['g2', '10.0.0.2:9002']]),
    transport,
    clock: new VirtualClock(),
    onMessage: nothing,
    onUnreachable: nothing,
    onDead: nothing,
    onSnapshotSent: nothing,
  });
  raftTransport.setMembers(
    ['g1', 'g2', 'g3'].map((name, at) => ({ id: at + 1, name, address: `127.0.0.1:${8001 + at}`, role: 'voter' })),
  );
  expect(peers).toEqual([
    { name: 'g2', host: '10.0.0.2', port: 9002 },
    { name: 'g3', host: '127.0.0.1', port: 8003 },
  ]);
});

it('a joining member answers the leader that it heard, whatever ids its configuration suggests', () => {
  const sentTo: string[] = [];
  const nothing = (): void => {};
  const heartbeat = Buffer.from(encodeMessage({ ...newMessage('MsgHeartbeat', 4), from: 2 }));
  const transport = {
    setPeer: nothing,
    onStream: nothing,
    onPeerDown: nothing,
    onFrame: (_channel: string, receive: (peer: string, bytes: Buffer) => void) => receive('g2', heartbeat),
    send: (peer: string) => sentTo.push(peer),
  } as unknown as Transport;
  const raftTransport = new RaftTransport({
    name: 'g4',
    addresses: new Map(),
    transport,
    clock: new VirtualClock(),
    onMessage: nothing,
    onUnreachable: nothing,
    onDead: nothing,
    onSnapshotSent: nothing,
  });
  raftTransport.setMembers(['g2', 'g3'].map((name, at) => ({ id: at + 1, name, address: '', role: 'voter' })));
  raftTransport.start();
  raftTransport.send(newMessage('MsgHeartbeatResp', 2));
  expect(sentTo).toEqual(['g2']);
});

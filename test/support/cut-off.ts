import { Socket as UdpSocket } from 'node:dgram';
import { type PeerCertificate, TLSSocket } from 'node:tls';
import { onTestFinished } from 'vitest';
import { portsOf } from '../../server/roster.ts';
import type { TestNode } from './in-process/index.ts';
import { Patches } from './in-process/patches.ts';

/**
 * Silently isolates a node's gateway from the other gateways in both directions, while it can still reach brokers and stores.
 * All nodes share one address, so a proxy would cut all pairs at once. Returns a function that ends the cut; connections that
 * lost data stay silent until the test ends.
 */
export function cutOff(node: TestNode, site: readonly TestNode[]): () => void {
  const patches = new Patches();
  onTestFinished(() => patches.undo());
  const name = node.endpoints.nodes?.[0]?.name;
  const peerPorts = site.map((each) => portsOf(each).gateway.peerPort);
  const { gossip, gateway } = portsOf(node);
  let isCut = true;
  silenceTls(
    patches,
    (socket) =>
      isCut &&
      peerPorts.some((port) => port === socket.localPort || port === socket.remotePort) &&
      (socket.getCertificate() as PeerCertificate | null)?.subject?.CN === name,
  );
  silenceUdp(patches, (port) => isCut && (port === gossip || port === gateway.port));
  return () => {
    isCut = false;
  };
}

function silenceTls(patches: Patches, isCut: (socket: TLSSocket) => boolean): void {
  const silent = new WeakSet<TLSSocket>();
  const isSilent = (socket: TLSSocket): boolean => {
    if (!silent.has(socket) && isCut(socket)) silent.add(socket);
    return silent.has(socket);
  };
  const { push, _write, _writev } = TLSSocket.prototype;
  patches.assign(TLSSocket.prototype, {
    push(this: TLSSocket, ...args) {
      return isSilent(this) || push.apply(this, args);
    },
    _write(this: TLSSocket, chunk, encoding, callback) {
      if (isSilent(this)) callback();
      else _write.call(this, chunk, encoding, callback);
    },
    _writev(this: TLSSocket, chunks, callback) {
      if (isSilent(this)) callback();
      else _writev?.call(this, chunks, callback);
    },
  });
}

/** Drops the datagrams to and from some ports as they arrive. */
function silenceUdp(patches: Patches, isCut: (port: number) => boolean): void {
  const { emit } = UdpSocket.prototype;
  patches.assign<object>(UdpSocket.prototype, {
    emit(this: UdpSocket, ...args: [event: string, datagram: Buffer, sender: { port: number }]) {
      const isLost = args[0] === 'message' && (isCut(this.address().port) || isCut(args[2].port));
      return isLost || Reflect.apply(emit, this, args);
    },
  });
}

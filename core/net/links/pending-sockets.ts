import type { Server, Socket } from 'node:net';
import { PreAuthConnections } from '../connections/index.ts';

/** Limits a server's sockets that are still in a handshake, including one that Node runs (TLS, HTTP upgrade). */
export class PendingSockets {
  readonly #sockets: PreAuthConnections<string, Socket>;

  /** `onEvicted` is called before a socket is closed to make room for a new one. */
  constructor(server: Server, countMax: number, onEvicted: (socket: Socket) => void) {
    this.#sockets = new PreAuthConnections(countMax);
    // Runs before the server's own listener, which starts the handshake.
    server.prependListener('connection', (socket: Socket) => {
      const key = keyOf(socket);
      socket.on('error', () => {});
      socket.once('close', () => this.#sockets.delete(key));
      const evicted = this.#sockets.add(key, socket, socket.remoteAddress ?? 'unknown');
      if (evicted === undefined) return;
      onEvicted(evicted);
      evicted.destroy();
    });
  }

  /** The handshake has succeeded; the caller now owns the socket. */
  release(socket: Socket): void {
    this.#sockets.delete(keyOf(socket));
  }

  destroyAll(): void {
    for (const socket of this.#sockets.all()) socket.destroy();
  }
}

/** Identifies a connection by its addresses, because a TLS socket and its TCP socket are different objects. */
function keyOf({ localAddress, remoteAddress, remotePort }: Socket): string {
  return `${localAddress} ${remoteAddress} ${remotePort}`;
}

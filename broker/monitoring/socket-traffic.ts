import type { Socket } from 'node:net';
import type { ClientTraffic } from './mosquitto-topics.ts';

/** Sums the byte counters that Node.js keeps for each client socket, so that counting costs nothing per packet. */
export class SocketTraffic {
  readonly #open = new Set<Socket>();
  readonly #closed = { sockets: 0, bytesReceived: 0, bytesSent: 0 };
  /** One listener for all sockets. */
  readonly #onClose: (this: Socket) => void;

  constructor() {
    const [open, closed] = [this.#open, this.#closed];
    this.#onClose = function () {
      if (open.delete(this)) add(closed, this);
    };
  }

  get open(): number {
    return this.#open.size;
  }

  watch(socket: Socket): void {
    this.#open.add(socket);
    socket.on('close', this.#onClose);
  }

  totals(): Omit<ClientTraffic, 'offline'> {
    const totals = { ...this.#closed };
    for (const socket of this.#open) add(totals, socket);
    return totals;
  }
}

function add(totals: Omit<ClientTraffic, 'offline'>, socket: Socket): void {
  totals.sockets += 1;
  totals.bytesReceived += socket.bytesRead;
  totals.bytesSent += socket.bytesWritten;
}

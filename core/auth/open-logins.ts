import type { Duplex } from 'node:stream';

export type LoginSocket = Pick<Duplex, 'destroyed' | 'destroy' | 'once'>;

/** Authenticated HTTP connections, so that revoking a password also ends event streams, downloads and cached logins. */
export class OpenLogins {
  /** The validity check of each login, by socket and username: a proxy may carry several accounts on one socket. */
  readonly #sockets = new Map<LoginSocket, Map<string, () => boolean>>();

  add(socket: LoginSocket, username: string, isValid: () => boolean): void {
    if (socket.destroyed) return;
    const logins = this.#sockets.get(socket);
    if (logins === undefined) socket.once('close', () => this.#sockets.delete(socket));
    this.#sockets.set(socket, (logins ?? new Map()).set(username, isValid));
  }

  /** Lets the current response finish even if its login is revoked. The next request on the socket authenticates again. */
  release(socket: LoginSocket): void {
    this.#sockets.get(socket)?.clear();
  }

  closeRevoked(username: string): void {
    for (const [socket, logins] of this.#sockets) if (logins.get(username)?.() === false) socket.destroy();
  }
}

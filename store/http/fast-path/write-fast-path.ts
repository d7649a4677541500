import type { Server, Socket } from 'node:net';
import { needsTls } from '../../../core/net/http/index.ts';
import { credentialsOf, passOnLogin } from '../auth.ts';
import type { BodyBudget } from '../body-budget.ts';
import type { StoreAppDeps } from '../deps.ts';
import { storeFor, targetOf, writeTo } from '../write.ts';
import { type Destination, FastPathConnection } from './connection.ts';
import type { PlainHead } from './head.ts';

/**
 * Fast path for plain writes, since the HTTP server costs several times as much as storing them. Connections start here, and move
 * to the server for good on their first other request.
 */
export class WriteFastPath {
  readonly #deps: StoreAppDeps;
  readonly #room: BodyBudget;
  readonly #connections = new Set<FastPathConnection>();
  #isClosed = false;

  constructor(deps: StoreAppDeps, room: BodyBudget) {
    this.#deps = deps;
    this.#room = room;
  }

  /** Replaces the server's connection listeners. */
  attach(server: Server): void {
    const listeners = server.listeners('connection') as ((socket: Socket) => void)[];
    server.removeAllListeners('connection');
    const serve = (socket: Socket): void => {
      for (const listener of listeners) listener.call(server, socket);
    };
    server.on('connection', (socket) => this.#take(socket, serve));
  }

  close(): void {
    this.#isClosed = true;
    for (const connection of this.#connections) connection.close();
  }

  #take(socket: Socket, serve: (socket: Socket) => void): void {
    if (this.#isClosed) {
      socket.destroy();
      return;
    }
    const connection = new FastPathConnection(socket, {
      clock: this.#deps.clock,
      authorize: (head) => this.#authorize(head, socket),
      reserve: (account, bytes) => this.#room.reserve(account, bytes),
      write: ({ target, store }, body) => writeTo(store, { ...target, body }, this.#deps),
      left: () => this.#connections.delete(connection),
      serve,
    });
    this.#connections.add(connection);
  }

  /** Authorizes a write. Resolves with undefined on failure, so that the HTTP server sends the rejection. */
  async #authorize(head: PlainHead, socket: Socket): Promise<Destination | undefined> {
    const { query, authorization, contentLength } = head;
    const credentials = credentialsOf(authorization);
    if (credentials === undefined || contentLength > this.#deps.limits.bodyBytesMax) return undefined;
    const address = socket.remoteAddress ?? '';
    const result = await this.#deps.authenticator.login({ address, socket, ...credentials });
    if (result.outcome !== 'known' || needsTls(this.#deps.authenticator, result.identity, socket)) {
      passOnLogin(socket, authorization, result);
      return undefined;
    }
    const parameters = new URLSearchParams(query);
    const target = targetOf(parameters, result.identity);
    const account = result.identity.username;
    return 'status' in target ? undefined : { account, target, store: storeFor(parameters, this.#deps) };
  }
}

import type { Duplex } from 'node:stream';
import type { MessagePort } from 'node:worker_threads';
import type { Identity } from '../../core/auth/index.ts';
import { release } from '../../core/base/bytes/index.ts';
import {
  type LocalRequest,
  type LocalResponse,
  PortSocket,
  type RowWrite,
  WriteDeferral,
} from '../../core/clients/store-client/index.ts';
import type { BodyRows } from '../engine/index.ts';
import {
  credentialsOf,
  errorBody,
  type StoreAppDeps,
  storeFor,
  targetOf,
  type WriteAnswer,
  writeTo,
} from '../http/index.ts';
import { RowPrinter } from './row-printer.ts';

/**
 * Serves a `LocalStore` over a message port. `accept` hands a connection to the HTTP server. Rows get the same checks and
 * response as `POST /write`.
 */
export function serveLocally(port: MessagePort, deps: StoreAppDeps, accept: (socket: Duplex) => void): void {
  const printer = new RowPrinter();
  const identify = loginCache(deps);

  const store = async (write: RowWrite, body: Buffer, rows: BodyRows): Promise<WriteAnswer> => {
    const identity = await identify(write.authorization);
    if ('status' in identity) return identity;
    if (body.length > deps.limits.bodyBytesMax) return { status: 413, message: 'Request body is too large' };
    const parameters = new URLSearchParams(write.parameters);
    const target = targetOf(parameters, identity);
    if ('status' in target) return target;
    const destination = storeFor(parameters, deps);
    // Passes the pre-parsed `rows` only to the local engine; a store group splits the body, which would invalidate them.
    return writeTo(destination, { ...target, body, rows: destination === deps.engine ? rows : undefined }, deps);
  };

  port.on('message', async (request: LocalRequest) => {
    if (request.type === 'deferral') deps.deferral = new WriteDeferral(request.state);
    if (request.type === 'connect') accept(new PortSocket(request.port));
    if (request.type !== 'write') return;
    const { body, rows } = printer.print(request.write);
    const { status, message, code } = await store(request.write, body, rows);
    const response = { id: request.id, status, body: message === undefined ? '' : errorBody(message, code) };
    port.postMessage(response satisfies LocalResponse);
    for (const { buffer } of [body, rows.numbers]) release(new Uint8Array(buffer));
  });
}

/** Caches a login until its password changes. */
function loginCache({ authenticator }: StoreAppDeps): (header: string | undefined) => Promise<Identity | WriteAnswer> {
  let known: { header: string | undefined; identity: Identity } | undefined;
  return async (header) => {
    if (known !== undefined && known.header === header && authenticator.isCurrent(known.identity))
      return known.identity;
    const credentials = credentialsOf(header);
    const result = credentials && (await authenticator.login({ address: '127.0.0.1', ...credentials }));
    if (result?.outcome === 'throttled') return { status: 429, message: 'authorization failed: too many attempts' };
    if (result?.outcome !== 'known') return { status: 401, message: 'authorization failed' };
    known = { header, identity: result.identity };
    return result.identity;
  };
}

import type { Server } from 'node:http';
import type { Socket } from 'node:net';
import type { FastifyInstance, FastifyListenOptions } from 'fastify';
import { TlsAcceptor, type TlsAcceptorOptions } from './acceptor.ts';
import type { TlsConfig } from './config.ts';
import { isTlsHello } from './hello.ts';

/** Matches Node's HTTP headers timeout. */
const TIMEOUT_MS = 60_000;
const REFUSAL = '{"code":"TLS_REQUIRED","error":"This port requires TLS; use https:// or wss://."}\n';

/**
 * Makes an HTTP server accept TLS on its own port, by the first byte of each connection. Call it after adding the server's
 * `connection` listeners. Returns a function that closes the connections that the server has not been given yet.
 */
export function acceptTls(server: Server, acceptor: TlsAcceptor, timeoutMs = TIMEOUT_MS): () => void {
  const listeners = server.listeners('connection') as ((socket: Socket) => void)[];
  const pending = new Set<Socket>();
  server.removeAllListeners('connection').on('connection', (socket: Socket) => {
    const drop = (): void => void socket.destroy();
    const serve = (stream: Socket): void => {
      pending.delete(socket);
      for (const listener of listeners) listener.call(server, stream);
      stream.resume();
    };
    pending.add(socket);
    socket.on('error', drop).once('close', () => pending.delete(socket));
    socket.once('end', drop).setTimeout(timeoutMs, drop);
    socket.once('data', (first: Buffer) => {
      if (acceptor.isRequired && !isTlsHello(first)) {
        const head = `HTTP/1.1 426 Upgrade Required\r\nContent-Type: application/json\r\nContent-Length: ${REFUSAL.length}`;
        socket.end(`${head}\r\nUpgrade: TLS/1.2, HTTP/1.1\r\nConnection: close\r\n\r\n${REFUSAL}`, drop);
        return;
      }
      socket.off('end', drop).setTimeout(0, drop);
      if (isTlsHello(first)) return acceptor.accept(socket, first, serve);
      socket.pause().unshift(first);
      serve(socket);
    });
  });
  return () => {
    for (const socket of pending) socket.destroy();
  };
}

/** Adds TLS to a Fastify app, if there is a certificate. Throws CERTIFICATE_INVALID. */
export function secureApp(
  app: FastifyInstance,
  config: TlsConfig | undefined,
  log: Pick<TlsAcceptorOptions, 'warn'>,
): void {
  // Do not log failed handshakes: browsers abort them all the time, and show the reason themselves.
  const warn: TlsAcceptorOptions['warn'] = (fields, message) => {
    if (fields.code !== 'TLS_FAILED') log.warn(fields, message);
  };
  const acceptor = TlsAcceptor.of(config, { handshakeTimeoutMs: TIMEOUT_MS, warn });
  if (acceptor === undefined) return;
  const closePending = acceptTls(app.server, acceptor);
  // Bind `localhost` to 127.0.0.1 only; Fastify would open a second server on the other loopback address, without TLS.
  const listen = app.listen.bind(app);
  app.listen = ((options: FastifyListenOptions) =>
    listen({ ...options, ...(options.host === 'localhost' && { host: '127.0.0.1' }) })) as typeof app.listen;
  // Fastify calls this right before it closes the listener, so no later connection can keep the server open.
  const closeAll = app.server.closeAllConnections.bind(app.server);
  app.server.closeAllConnections = () => {
    closePending();
    closeAll();
  };
}

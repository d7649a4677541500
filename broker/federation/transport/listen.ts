import { once } from 'node:events';
import {
  createServer as createHttpServer,
  type Server as HttpServer,
  type IncomingMessage,
  type ServerResponse,
} from 'node:http';
import { createServer as createHttpsServer } from 'node:https';
import net from 'node:net';
import type { Duplex } from 'node:stream';
import tls from 'node:tls';
import { createWebSocketStream, WebSocketServer } from 'ws';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { listenError } from '../../../core/base/process/index.ts';
import type { Clock } from '../../../core/base/time/index.ts';
import { PendingSockets, peerKeyPin, readTlsFiles } from '../../../core/net/links/index.ts';
import type { LinkAddress } from './address.ts';
import { Connection, WRITE_BYTES_MAX } from './connection.ts';
import { LINK_SUBPROTOCOL } from './dial.ts';
import { linkError } from './link-error.ts';
import type { LinkTls } from './tls-files.ts';

export interface ListenOptions {
  clock: Clock;
  /** TLS requires certFile and keyFile; caFile also requires client certificates. */
  tls?: LinkTls | undefined;
  /** Limit on sockets in a TLS or WebSocket handshake. A new one evicts an older one, which is reported to onRefused. */
  strangersMax?: number;
  handshakeMsMax?: number;
  /** Called for each socket that fails its handshake. */
  onRefused?: (error: LatticeError, remoteAddress: string) => void;
}

export interface LinkListener {
  readonly host: string;
  readonly port: number;
  /** Stops accepting and closes sockets still in their handshake. Established connections stay open. Idempotent. */
  close(): void;
}

/** Rejects with PORT_TAKEN, or with LINK_CERTIFICATE if a TLS file is missing or invalid. */
export async function listen(
  address: LinkAddress,
  { clock, tls: files = {}, strangersMax = 64, handshakeMsMax = 5_000, onRefused = () => {} }: ListenOptions,
  onConnection: (connection: Connection) => void,
): Promise<LinkListener> {
  const handOver = (stream: Duplex, socket: net.Socket): void => {
    pending.release(socket);
    socket.setNoDelay(true);
    onConnection(new Connection(stream, clock, addressOf(socket), peerKeyPin(socket)));
  };
  const server = createServer(address, files, handshakeMsMax, handOver);
  const pending = new PendingSockets(server, strangersMax, (evicted) => {
    const text = `Evicted at the limit of ${strangersMax} unauthenticated connections.`;
    onRefused(new LatticeError('LINK_REFUSED', text), addressOf(evicted));
  });
  server.on('tlsClientError', (error: Error, socket: tls.TLSSocket) => {
    onRefused(linkError(error), addressOf(socket));
    // Node leaves the socket open after a handshake timeout.
    socket.destroy();
  });
  server.listen(address.port, address.host);
  try {
    await once(server, 'listening');
  } catch (error) {
    throw listenError(error, address.host, address.port);
  }
  server.on('error', (error) => onRefused(linkError(error), address.host));
  const bound = server.address() as net.AddressInfo;
  const close = (): void => {
    server.close();
    pending.destroyAll();
  };
  return { host: bound.address, port: bound.port, close };
}

function createServer(
  { isTls, isWebSocket }: LinkAddress,
  files: LinkTls,
  handshakeTimeout: number,
  handOver: (stream: Duplex, socket: net.Socket) => void,
): net.Server {
  const times = { headersTimeout: handshakeTimeout, requestTimeout: handshakeTimeout };
  if (!isTls) {
    if (!isWebSocket) return net.createServer((socket) => handOver(socket, socket));
    return upgrading(createHttpServer(times, answerPlainRequest), handOver);
  }
  if (files.certFile === undefined) {
    throw new LatticeError('LINK_CERTIFICATE', 'A TLS link listener requires certFile and keyFile.');
  }
  const isMutual = files.caFile !== undefined;
  const secure = { ...readTlsFiles(files), requestCert: isMutual, rejectUnauthorized: isMutual, handshakeTimeout };
  if (!isWebSocket) return tls.createServer(secure, (socket) => handOver(socket, socket));
  return upgrading(createHttpsServer({ ...secure, ...times }, answerPlainRequest), handOver);
}

function upgrading(server: HttpServer, handOver: (stream: Duplex, socket: net.Socket) => void): HttpServer {
  const sockets = new WebSocketServer({ noServer: true, maxPayload: WRITE_BYTES_MAX, perMessageDeflate: false });
  server.on('upgrade', (request: IncomingMessage, socket, head) => {
    // Ignore socket errors, which would otherwise be unhandled before and after the WebSocket owns the socket.
    socket.on('error', () => {});
    const offered = (request.headers['sec-websocket-protocol'] ?? '').split(',').map((each) => each.trim());
    if (!offered.includes(LINK_SUBPROTOCOL)) {
      socket.once('finish', () => socket.destroy());
      socket.end('HTTP/1.1 400 Bad Request\r\nConnection: close\r\nContent-Length: 0\r\n\r\n');
      return;
    }
    sockets.handleUpgrade(request, socket, head, (webSocket) => {
      handOver(createWebSocketStream(webSocket), request.socket);
    });
  });
  return server;
}

function answerPlainRequest(_request: IncomingMessage, response: ServerResponse): void {
  response.writeHead(426, { Upgrade: 'websocket', Connection: 'close' }).end();
}

function addressOf(socket: net.Socket): string {
  return socket.remoteAddress ?? 'unknown';
}

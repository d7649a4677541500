import { once } from 'node:events';
import { createServer, type IncomingMessage, type Server } from 'node:http';
import net from 'node:net';
import type { Duplex } from 'node:stream';
import { parser } from 'mqtt-packet';
import type { Logger } from 'pino';
import { createWebSocketStream, WebSocketServer } from 'ws';
import type { AccountDirectory } from '../../../core/auth/index.ts';
import { codeOf, type ErrorCode, LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import { listenError } from '../../../core/base/process/index.ts';
import type { Quota } from '../../../core/base/structures/index.ts';
import type { Clock } from '../../../core/base/time/index.ts';
import { clientAddressOf, proxiesIn } from '../../../core/net/http/trusted-proxies.ts';
import { acceptTls, isTlsHello, TlsAcceptor, tcpSocketOf } from '../../../core/net/tls/index.ts';
import type { BrokerConfig, BrokerLimits } from '../../config/config.ts';
import type { Counters } from '../../counters.ts';
import { loopBusyMeter } from '../../load-balancing/index.ts';
import { type ClientCertificate, clientCertificateReader } from '../auth/index.ts';
import { FlushScheduler, type StrictStream, strictDuplex, type ViolationContext } from '../validation/index.ts';
import { ACCEPT_BACKLOG, adaptBacklog } from './accept-backlog.ts';
import { Admission } from './admission.ts';
import type { Connection } from './connection.ts';
import type { DeviceObserver } from './device-observer.ts';
import { type SharedRead, sharedReader } from './shared-read.ts';
import { ThrottledLog } from './throttled-log.ts';

/** The memory limit for partly received packets and uploads: room for `packets` packets of the maximum size, and at least `bytesMin`. */
const UNFINISHED = { packets: 32, bytesMin: 64 * 1_024 * 1_024 };

const CONNECT = 0x10;
const CONNECT_BYTES_MAX = 4_096;

type Served = Pick<Connection, 'identity' | 'socket'>;

interface ServeOptions {
  onChunk?: SharedRead['onChunk'];
  onClient?: () => void;
  /** Replaces the socket's address, which may be a proxy's. */
  clientAddress?: string;
}

export interface ListenersOptions<C extends Served = Connection> {
  config: BrokerConfig;
  clock: Clock;
  log: Logger;
  serve: (stream: StrictStream, address: string, certificate: ClientCertificate | undefined) => C;
  observer: Pick<DeviceObserver, 'loginRefused' | 'publishRefused'>;
  counters: Counters;
  /** Has the site's trusted proxies. */
  directory?: Pick<AccountDirectory, 'records'>;
  onSocket?: (socket: net.Socket) => void;
  /** Called for each connection closed before it reaches Aedes. */
  onRefused: () => void;
  /** Undefined while no device has an upload URL; the ports then speak only MQTT. */
  httpServer?: () => ((client: HttpClient) => void) | undefined;
}

/** A connection to an MQTT port that began with an HTTP method. */
export interface HttpClient {
  /** Paused. */
  read: SharedRead;
  first: Buffer;
  address: string;
  /** Whether the port requires TLS, and the client did not use it. */
  lacksTls: boolean;
  /** The bytes of bodies and MQTT packets that are being received. */
  unfinished: Quota;
  /** Call once the client has authenticated. */
  onAccepted(): void;
}

export interface Listeners<C extends Served = Connection> {
  readonly port: number;
  readonly wsPort: number | undefined;
  readonly tlsPort: number | undefined;
  /** Serves an in-process client, without TLS or connection limits. Undefined once closing. */
  acceptInProcess(stream: Duplex): C | undefined;
  /** Stops accepting; open connections stay open. */
  refuse(): void;
  /** Stops accepting and closes every connection. */
  close(): Promise<void>;
}

/** Listens for MQTT over TCP and, if configured, WebSocket and TLS. Throws PORT_TAKEN or CERTIFICATE_INVALID. */
export async function openListeners<C extends Served>(options: ListenersOptions<C>): Promise<Listeners<C>> {
  const { config, clock, log, observer } = options;
  const { host, port, wsPort, tlsPort } = config.listen;
  const { limits } = config;
  const throttled = new ThrottledLog(log, clock);
  const certificateOf = clientCertificateReader(config.tls);
  const flusher = new FlushScheduler();
  const admission = new Admission({
    refusedClients: options.counters.refusedClients,
    limits,
    log: throttled,
    onRefused: options.onRefused,
  });
  const unfinishedBytesMax = Math.max(UNFINISHED.bytesMin, UNFINISHED.packets * limits.packetBytesMax);
  const unfinished = options.counters.quotas.of('unfinished packets and uploads', unfinishedBytesMax);

  const serve = (
    stream: Duplex,
    socket: net.Socket | undefined,
    { onChunk, onClient = () => {}, clientAddress }: ServeOptions = {},
  ): C => {
    if (socket !== undefined) options.onSocket?.(socket);
    const address = socket === undefined ? 'in-process' : (clientAddress ?? socket.remoteAddress ?? 'unknown');
    const onViolation = (error: LatticeError, { clientId, username }: ViolationContext): void => {
      options.onRefused();
      throttled.warn({ code: error.code, clientId, address }, error.message);
      const account = connection.identity?.username;
      if (account === undefined) observer.loginRefused({ address, clientId, username }, error);
      else observer.publishRefused({ address, account }, error);
    };
    const { packetBytesMax, connectPacketBytesMax, connectTimeoutMs } = limits;
    const onAccepted = (): void => {
      if (socket !== undefined) admission.accept(tcpSocketOf(socket));
      onClient();
    };
    const reserve = (bytes: number): boolean => !socket || unfinished.take(connection.identity?.username ?? '', bytes);
    const bounds = { packetBytesMax, connectPacketBytesMax, connectTimeoutMs, clock, onAccepted, flusher, onChunk };
    const connection = options.serve(
      strictDuplex(stream, { ...bounds, reserve }, onViolation),
      address,
      socket && certificateOf(socket),
    );
    connection.socket = socket;
    return connection;
  };

  const tls = TlsAcceptor.of(config.tls, {
    asksForCertificate: true,
    handshakeTimeoutMs: limits.connectTimeoutMs,
    warn: (fields, message) => {
      throttled.warn(fields, message);
      if (fields.code === 'TLS_FAILED')
        observer.loginRefused(fields, new LatticeError(fields.code, `${message}: ${fields.reason}.`));
    },
  });
  if (tls === undefined && tlsPort !== undefined)
    throw new LatticeError('CONFIG_INVALID', 'listen.tlsPort needs tls.certFile and tls.keyFile.');

  /** Defined outside `serveAny`, so that a connection does not keep that function's closures in memory. */
  const servePlain = ({ socket, onChunk }: SharedRead, first: Buffer): void => {
    let take: (chunk: Buffer) => void = () => {};
    serve(socket, socket, { onChunk: (callback) => (take = callback) });
    onChunk(take);
    take(first);
  };

  /** Waits for the first byte inside TLS only if it could be HTTP. */
  const serveSecure = (socket: net.Socket): void => {
    if (options.httpServer?.() === undefined) return void serve(socket, socket);
    let take: (chunk: Buffer) => void;
    socket.on('error', () => socket.destroy()).on('data', (chunk: Buffer) => take(chunk));
    const onChunk: SharedRead['onChunk'] = (callback) => {
      take = callback;
      socket.resume();
    };
    serveAny({ socket, onChunk }, undefined, false);
  };

  /** The first byte shows whether the client speaks TLS, HTTP or MQTT. */
  const serveAny = ({ socket, onChunk }: SharedRead, acceptor: TlsAcceptor | undefined, isTlsOnly: boolean): void => {
    const refuse = (code: ErrorCode, message: string): void => {
      options.onRefused();
      throttled.warn({ code, address: socket.remoteAddress ?? 'unknown' }, message);
      socket.destroy();
    };
    const timeoutMs = limits.connectTimeoutMs;
    const timer = clock.setTimer(timeoutMs, () => refuse('CONNECT_TIMEOUT', `No CONNECT within ${timeoutMs} ms.`));
    const cancel = (): void => timer.cancel();
    socket.on('close', cancel);
    onChunk((first) => {
      cancel();
      socket.off('close', cancel);
      if (acceptor && isTlsHello(first)) return acceptor.accept(socket, Buffer.from(first), serveSecure, onChunk);
      const address = socket.remoteAddress ?? 'unknown';
      const serveHttp = isHttpMethod(first) && options.httpServer?.();
      if (serveHttp) {
        options.onSocket?.(socket);
        const [read, onAccepted] = [{ socket: socket.pause(), onChunk }, () => admission.accept(tcpSocketOf(socket))];
        return serveHttp({ read, first: Buffer.from(first), address, lacksTls: isTlsOnly, unfinished, onAccepted });
      }
      if (isTlsOnly) {
        const client = { address, ...loginNamesIn(first) };
        observer.loginRefused(client, new LatticeError('TLS_REQUIRED', 'The client connected without TLS.'));
        return refuse('TLS_REQUIRED', 'refused an unencrypted connection');
      }
      servePlain({ socket, onChunk }, first);
    });
  };

  const readShared = sharedReader();
  const mqttServer = (isTlsOnly: boolean): net.Server =>
    net.createServer({ pauseOnConnect: true }, (accepted) => {
      const read = readShared(accepted);
      admission.admit(read.socket);
      if (read.socket.destroyed) return;
      if (tls === undefined && options.httpServer?.() === undefined)
        serve(read.socket, read.socket, { onChunk: read.onChunk });
      else serveAny(read, tls, isTlsOnly);
    });
  const servers: net.Server[] = [];
  const open = async (server: net.Server, at: number): Promise<number> => {
    await listen(server, host, at, log).catch(async (error: unknown) => {
      admission.closeAll();
      await Promise.all(servers.map(closeServer));
      throw error;
    });
    adaptBacklog(server, clock, loopBusyMeter());
    servers.push(server);
    return portOf(server);
  };
  const openWebSocket = (at: number): Promise<number> => {
    const http = webSocketServer(limits, (stream, request, onClient) => {
      serve(stream, request.socket, {
        onClient,
        clientAddress: clientAddressOf(request, proxiesIn(options.directory)),
      });
    });
    if (tls !== undefined) acceptTls(http, tls, limits.connectTimeoutMs);
    http.prependListener('connection', (socket: net.Socket) => admission.admit(socket));
    return open(http, at);
  };
  const ports = {
    port: await open(mqttServer(tls?.isRequired ?? false), port),
    wsPort: wsPort === undefined ? undefined : await openWebSocket(wsPort),
    tlsPort: tlsPort === undefined ? undefined : await open(mqttServer(true), tlsPort),
  };
  let closing: Promise<unknown> | undefined;
  const inProcess = new Set<Duplex>();
  const acceptInProcess = (stream: Duplex): C | undefined => {
    if (closing !== undefined) return undefined;
    inProcess.add(stream.once('close', () => inProcess.delete(stream)));
    return serve(stream, undefined);
  };
  const refuse = (): void => {
    closing ??= Promise.all(servers.map(closeServer));
  };
  const close = async (): Promise<void> => {
    refuse();
    admission.closeAll();
    for (const stream of inProcess) stream.destroy();
    await closing;
  };
  return { ...ports, acceptInProcess, refuse, close };
}

/** An HTTP method starts with a capital letter, and CONNECT with 0x10. */
const isHttpMethod = ([byte = 0]: Buffer): boolean => byte >= 0x41 && byte <= 0x5a;

/** Maximum-size packets per WebSocket message. MQTT.js in a browser batches all of a turn's packets into one. */
const PACKETS_IN_MESSAGE = 16;
const MESSAGE_BYTES_MAX = 16 * 1_024 * 1_024;
/** Room for packets that a client sends with CONNECT, before it is authenticated. */
const PIPELINED_BYTES_MAX = 192 * 1_024;
/** In order of preference. MQTT 3.1 clients offer the second. */
const SUBPROTOCOLS = ['mqtt', 'mqttv3.1'];

/** Internals of `ws`. It buffers whole messages, so the limit is lower before authentication. */
interface WebSocketInternals {
  _receiver: { _maxPayload: number };
}

/** An HTTP server that accepts only WebSocket upgrades with an MQTT subprotocol [MQTT-6.0.0-3]. */
function webSocketServer(
  limits: BrokerLimits,
  serve: (stream: Duplex, request: IncomingMessage, onClient: () => void) => void,
): Server {
  const http = createServer(
    { headersTimeout: limits.connectTimeoutMs, requestTimeout: limits.connectTimeoutMs },
    (_request, response) => response.writeHead(426, { Upgrade: 'websocket' }).end(),
  );
  const sockets = new WebSocketServer({
    noServer: true,
    maxPayload: limits.connectPacketBytesMax + PIPELINED_BYTES_MAX,
    perMessageDeflate: false,
    handleProtocols: (offered) => SUBPROTOCOLS.find((name) => offered.has(name)) ?? false,
  });
  http.on('upgrade', (request, socket, head) => {
    // Ignore socket errors, which would otherwise be unhandled before and after the WebSocket owns the socket.
    socket.on('error', () => {});
    const offered = (request.headers['sec-websocket-protocol'] ?? '').split(',').map((each) => each.trim());
    if (!SUBPROTOCOLS.some((name) => offered.includes(name))) {
      socket.once('finish', () => socket.destroy());
      socket.end('HTTP/1.1 400 Bad Request\r\nConnection: close\r\nContent-Length: 0\r\n\r\n');
      return;
    }
    sockets.handleUpgrade(request, socket, head, (webSocket) => {
      webSocket.on('error', () => {});
      const stream = createWebSocketStream(webSocket);
      stream.on('error', () => {});
      const onClient = (): void => {
        (webSocket as unknown as WebSocketInternals)._receiver._maxPayload = Math.min(
          PACKETS_IN_MESSAGE * limits.packetBytesMax,
          MESSAGE_BYTES_MAX,
        );
      };
      serve(stream, request, onClient);
    });
  });
  return http;
}

async function listen(server: net.Server, host: string, port: number, log: Logger): Promise<void> {
  server.listen({ port, host, backlog: ACCEPT_BACKLOG.max });
  try {
    await once(server, 'listening');
  } catch (error) {
    throw listenError(error, host, port);
  }
  server.on('error', (error) => log.error({ code: codeOf(error), error: messageOf(error), port }, 'listener failed'));
}

function portOf(server: net.Server): number {
  const address = server.address();
  return typeof address === 'object' && address !== null ? address.port : 0;
}

function closeServer(server: net.Server): Promise<void> {
  return new Promise((resolve) => {
    server.close(() => resolve());
  });
}

/** Extracts the username and client id from a refused connection's first bytes, if they hold a whole CONNECT. */
export function loginNamesIn(first: Buffer): { username?: string | undefined; clientId?: string } {
  let names = {};
  if (first[0] !== CONNECT) return names;
  parser()
    .on('error', () => {})
    .once('packet', (packet) => {
      if (packet.cmd === 'connect') names = { username: packet.username, clientId: packet.clientId };
    })
    .parse(first.subarray(0, CONNECT_BYTES_MAX));
  return names;
}

import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import { type Duplex, finished } from 'node:stream';
import { promisify } from 'node:util';
import { gunzip } from 'node:zlib';
import { type ErrorCode, errnoOf, LatticeError } from '../../core/base/errors/index.ts';
import { serial } from '../../core/base/structures/index.ts';
import type { Timer } from '../../core/base/time/index.ts';
import { type HttpClient, ThrottledLog } from '../mqtt/server/index.ts';
import { healthResponse, INFLUX_HEADERS, parseInfluxRequest, queryResponse } from './influx-api.ts';
import { HEAD_BYTES_MAX, parseTarget, RequestStream } from './request-stream.ts';
import { TokenLogins } from './token-logins.ts';
import { Uploads, type UploadsOptions } from './uploads.ts';

/** Any other error is the broker's: 503. */
// biome-ignore format: a table
const STATUS: Partial<Record<ErrorCode, number>> = {
  READING_NOT_JSON: 400, READING_SCHEMA: 400, READING_STAMP_FUTURE: 400, READING_STAMP_PAST: 400, READING_NOT_FINITE: 400,
  AUTH_REQUIRED: 401, AUTH_FAILED: 401, TOPIC_FORBIDDEN: 403, PROTOCOL_UNSUPPORTED: 405, READING_TOO_LARGE: 413,
  TLS_REQUIRED: 426, AUTH_THROTTLED: 429, UPLOAD_THROTTLED: 429, QUOTA_EXCEEDED: 429,
};
const METHODS = ['GET', 'POST', 'PUT'];
/** How long a client has to read the response and close. */
const LINGER_MS = 1_000;
/** Each chunk of a body counts as at least this many bytes against the memory quota, to cover its buffer's overhead. */
const CHUNK_BYTES_MIN = 256;
/** Decompresses gzip bodies one at a time to limit memory use: a body is charged to the quota only once its inflated size is known. */
const inflating = serial();

interface Exchange {
  client: HttpClient;
  stream: RequestStream;
  /** Replaces the time after which the connection is closed. */
  closeIn(ms: number): void;
}

/** Serves HTTP uploads on the MQTT port, one request for each connection. */
export class HttpInput {
  readonly #options: UploadsOptions;
  readonly #logins: TokenLogins;
  readonly #uploads: Uploads;
  readonly #log: ThrottledLog;
  readonly #server: Server;
  readonly #waiting = new WeakMap<Duplex, Exchange>();

  constructor(options: UploadsOptions) {
    this.#options = options;
    this.#logins = new TokenLogins(options.authenticator, options.config);
    this.#uploads = new Uploads(options);
    this.#log = new ThrottledLog(options.log, options.clock);
    // Parse leniently, for firmware that ends lines with a bare LF. With one request per connection, none can be smuggled.
    const parsing = { insecureHTTPParser: true, requireHostHeader: false, maxHeaderSize: HEAD_BYTES_MAX };
    this.#server = createServer(parsing, (request, response) => {
      const exchange = this.#waiting.get(request.socket);
      this.#waiting.delete(request.socket);
      if (exchange !== undefined) void this.#respond(exchange, request, response);
    });
  }

  serve(client: HttpClient): void {
    const { clock, config } = this.#options;
    const { socket } = client.read;
    if (socket.destroyed) return;
    const stream = new RequestStream(client.read, client.first);
    let timer: Timer | undefined;
    const closeIn = (ms: number): void => {
      timer?.cancel();
      if (!socket.destroyed) timer = clock.setTimer(ms, () => socket.destroy());
    };
    socket.once('close', () => timer?.cancel());
    closeIn(config.limits.connectTimeoutMs);
    this.#waiting.set(stream, { client, stream, closeIn });
    this.#server.emit('connection', stream);
  }

  async #respond(exchange: Exchange, request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { client, stream, closeIn } = exchange;
    const { config, observer, counters } = this.#options;
    const { address } = client;
    const { socket } = client.read;
    const target = parseTarget(stream.target);
    const influx = target.token ? undefined : parseInfluxRequest(stream.target, request.headers.authorization);
    const { token, query } = influx ?? target;
    const send = (status: number, type: string, body = ''): void => {
      const retry = status === 429 || status === 503 ? { 'Retry-After': 5 } : {};
      const content = body === '' ? {} : { 'Content-Type': type, 'Content-Length': Buffer.byteLength(body) };
      const headers = { Connection: 'close', 'Cache-Control': 'no-store', ...(influx && INFLUX_HEADERS) };
      response.writeHead(status, { ...headers, ...content, ...retry }).end(body);
      closeIn(LINGER_MS);
    };
    let account: string | undefined;
    let reservedBytes = 0;
    const reserve = (bytes: number): void => {
      if (!client.unfinished.take(account as string, bytes))
        throw new LatticeError('QUOTA_EXCEEDED', 'The device has too many unfinished uploads.');
      reservedBytes += bytes;
    };
    try {
      if (client.lacksTls) throw new LatticeError('TLS_REQUIRED', 'This port requires TLS; use https://.');
      const health = influx && healthResponse(influx);
      if (health !== undefined) return send(health === '' ? 204 : 200, 'application/json', health);
      const identity = await this.#logins.login(token, address, influx !== undefined);
      account = identity.username;
      if (!counters.quotas.of('connections', config.limits.connectionsMax).takeUntilClosed(socket, account))
        throw new LatticeError('CONNECTIONS_EXHAUSTED', 'The device has too many connections.');
      counters.refusedClients.admitted(account, 'CONNECTIONS_EXHAUSTED');
      client.onAccepted();
      closeIn(config.limits.drainTimeoutMs);
      if (!METHODS.includes(request.method ?? '')) throw new LatticeError('PROTOCOL_UNSUPPORTED', 'Use POST or GET.');
      // If the client disconnects in the middle of the body, release its reserved memory now instead of at the timeout.
      finished(socket, { writable: false }, () => setImmediate(() => request.complete || socket.destroySoon()));
      const body = await readBody(request, config.limits.packetBytesMax, reserve);
      if (influx?.route === 'query') return send(200, 'application/json', queryResponse(`${query}&${body}`));
      // Some senders repeat their URL in a field.
      const masked = (text: string): string => text.replaceAll(token as string, '(token)');
      const clean = body.includes(token as string) ? Buffer.from(masked(body.toString('latin1')), 'latin1') : body;
      const reply = await this.#uploads.take(identity, address, { query: masked(query), body: clean });
      send(reply === undefined ? 204 : 200, 'text/plain', reply && `${reply}\n`);
    } catch (cause) {
      const error = cause instanceof LatticeError ? cause : unexpected(request, cause);
      const { code, message } = error;
      const username = account ?? this.#logins.find(token).device;
      counters.noteRefused(account, error);
      this.#log.warn({ code, address, username }, `refused an HTTP request: ${message}`);
      if (account === undefined) observer.loginRefused({ address, username }, error);
      else observer.publishRefused({ address, account }, error);
      // Telegraf's InfluxDB 1 output drops its batch after any 4xx.
      const status = influx && STATUS[code] === 429 ? 503 : (STATUS[code] ?? 503);
      send(status, 'application/json', `${JSON.stringify({ code, error: message, ...(influx && { message }) })}\n`);
    } finally {
      client.unfinished.add(account ?? '', -reservedBytes);
    }
  }
}

/** Omits the error's own message, which may quote the request. */
function unexpected(request: IncomingMessage, cause: unknown): LatticeError {
  if (!request.complete) return new LatticeError('READING_SCHEMA', 'The body ended early.');
  return new LatticeError('INTERNAL', `The request failed with ${errnoOf(cause) ?? (cause as Error).name}.`);
}

async function readBody(request: IncomingMessage, bytesMax: number, reserve: (bytes: number) => void): Promise<Buffer> {
  const tooLarge = (): LatticeError => new LatticeError('READING_TOO_LARGE', `The body exceeds ${bytesMax} bytes.`);
  const declaredBytes = Number(request.headers['content-length']) || 0;
  if (declaredBytes > bytesMax) throw tooLarge();
  reserve(declaredBytes);
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of request.iterator({ destroyOnReturn: false })) {
    bytes += chunk.length;
    if (bytes > bytesMax) throw tooLarge();
    reserve(Math.max(chunk.length, CHUNK_BYTES_MIN) - (bytes <= declaredBytes ? chunk.length : 0));
    chunks.push(chunk);
  }
  const body = Buffer.concat(chunks);
  if (request.headers['content-encoding'] !== 'gzip') return body;
  const turn = inflating(() => promisify(gunzip)(body, { maxOutputLength: bytesMax }));
  const inflated = await turn.catch((error: unknown) => {
    throw errnoOf(error) === 'ERR_BUFFER_TOO_LARGE'
      ? tooLarge()
      : new LatticeError('READING_SCHEMA', 'The body is not valid gzip.');
  });
  reserve(inflated.length);
  return inflated;
}

import type http from 'node:http';
import { hasVersion } from '../../auth/process-login.ts';
import { errnoOf, LatticeError, messageOf } from '../../base/errors/index.ts';
import { type HttpOptions, httpStream, readBody, transportOf } from '../../net/http/request.ts';
import { PROTOCOL_HEADER, PROTOCOL_VERSION, protocolIn } from '../../protocol/versions.ts';
import { withDeadline } from './deadline.ts';
import { localStoreAt } from './local-store.ts';
import { retryAfterMsOf } from './retry-after.ts';
import { authorizationOf, type StoreConfig, type StoreDeps, withoutLogin } from './target.ts';

type Endpoint = Pick<StoreConfig, 'url' | 'username' | 'password' | 'token'>;
export type HttpTarget = Endpoint & Pick<StoreConfig, 'timeoutMs'>;

export interface HttpRequest {
  method: 'GET' | 'POST';
  path: string;
  parameters?: Record<string, string>;
  contentType?: string;
  headers?: Record<string, string>;
  body?: string | Uint8Array;
}

export interface Answer {
  status: number;
  body: string;
  /** Whether it has `X-Influxdb-Version`, which proxies and InfluxDB 3 omit. */
  isFromInflux: boolean;
  influxVersion?: string | undefined;
  retryAfterMs?: number | undefined;
  /** The value of DAMAGE_HEADER. */
  damage?: string | undefined;
}

export interface RawAnswer extends Omit<Answer, 'body'> {
  bytes: Buffer;
}

/** From one store of a group to another: a warning about the data in the response, URL-encoded. */
export const DAMAGE_HEADER = 'x-lattice-damage';

/** The socket limit per store; further requests wait for a free socket. */
const SOCKETS_MAX = 8;
const ANSWER_BYTES_MAX = 256 * 1024 * 1024;

/** A keep-alive HTTP client. Resolves for any status; rejects only with STORE_UNREACHABLE. */
export class HttpClient {
  readonly #config: HttpTarget;
  readonly #deps: StoreDeps;
  readonly #agent: http.Agent;
  readonly #closed = new AbortController();

  constructor(config: HttpTarget, deps: StoreDeps) {
    this.#config = config;
    this.#deps = deps;
    this.#agent = new (transportOf(config.url).Agent)({ keepAlive: true, maxSockets: SOCKETS_MAX });
    const connect = this.#agent.createConnection.bind(this.#agent);
    this.#agent.createConnection = (...options) => localStoreAt(config.url)?.connect() ?? connect(...options);
  }

  async send(request: HttpRequest, signal?: AbortSignal): Promise<Answer> {
    const { bytes, ...answer } = await this.exchange(request, signal);
    return { ...answer, body: bytes.toString('utf8') };
  }

  async exchange(request: HttpRequest, signal?: AbortSignal): Promise<RawAnswer> {
    const once = (): Promise<RawAnswer> => this.#sendOnce(request, signal);
    try {
      return await once();
    } catch (error) {
      // Retry once if the store closed the idle connection just as the request went out; all requests are safe to repeat.
      if (error instanceof StaleConnectionError) return once();
      throw error;
    }
  }

  /** Runs a request within the timeout. It is not started if the client is closed or the signal has aborted. */
  limit<T>(start: () => Promise<T>, signal: AbortSignal | undefined, cancel = (): void => {}): Promise<T> {
    const signals = signal === undefined ? [this.#closed.signal] : [this.#closed.signal, signal];
    if (signals.some((one) => one.aborted)) {
      return Promise.reject(new LatticeError('STORE_UNREACHABLE', 'The request was cancelled.'));
    }
    return withDeadline(start(), { clock: this.#deps.clock, timeoutMs: this.#config.timeoutMs, signals, cancel });
  }

  close(): void {
    this.#closed.abort();
    this.#agent.destroy();
  }

  #sendOnce(request: HttpRequest, signal: AbortSignal | undefined): Promise<RawAnswer> {
    let outgoing: http.ClientRequest | undefined;
    const options: HttpOptions = { agent: this.#agent, prepare: (sent) => (outgoing = sent) };
    const start = async (): Promise<RawAnswer> => {
      const response = await startRequest(this.#config, request, options).catch((cause: unknown) => {
        const isStale = outgoing?.reusedSocket && errnoOf(cause) === 'ECONNRESET';
        const ErrorClass = isStale ? StaleConnectionError : LatticeError;
        throw new ErrorClass('STORE_UNREACHABLE', `${messageOf(cause) || 'connection refused'}.`, { cause });
      });
      const fault = versionFault(this.#config, request, response);
      if (fault !== undefined) throw fault;
      const bytes = await readBody(response, ANSWER_BYTES_MAX).catch((cause: unknown) => {
        throw new LatticeError('STORE_UNREACHABLE', `The response was interrupted: ${messageOf(cause)}.`, { cause });
      });
      const { statusCode: status = 0, headers } = response;
      const influxVersion = headers['x-influxdb-version']?.toString();
      const retryAfterMs = retryAfterMsOf(headers, this.#deps.clock.wallMs());
      const damage = headers[DAMAGE_HEADER]?.toString();
      return { status, bytes, isFromInflux: influxVersion !== undefined, influxVersion, retryAfterMs, damage };
    };
    return this.limit(start, signal, () => outgoing?.destroy());
  }
}

/** A request without a deadline or a size limit, as an export needs; the response is a stream. Rejects with STORE_UNREACHABLE. */
export async function streamRequest(store: Endpoint, request: HttpRequest): Promise<http.IncomingMessage> {
  const response = await startRequest(store, request).catch((cause) => Promise.reject(unreachableAt(store.url, cause)));
  const fault = versionFault(store, request, response);
  if (fault !== undefined) throw unreachableAt(store.url, fault);
  return response;
}

/** STORE_UNREACHABLE with the address of the store that failed. */
export function unreachableAt(url: string, cause: unknown): LatticeError {
  const reason = cause instanceof LatticeError ? cause.message : `${messageOf(cause)}.`;
  return new LatticeError('STORE_UNREACHABLE', `${withoutLogin(url)}: ${reason}`, { cause });
}

function startRequest(store: Endpoint, request: HttpRequest, options?: HttpOptions): Promise<http.IncomingMessage> {
  const { method, path, parameters = {}, contentType, body } = request;
  const url = new URL(store.url.replace(/\/+$/, '') + path);
  for (const [name, value] of Object.entries(parameters)) url.searchParams.set(name, value);
  const headers = {
    ...request.headers,
    ...authorizationOf(store),
    ...(contentType === undefined ? {} : { 'content-type': contentType }),
  };
  return httpStream(url, { ...options, method, headers, body });
}

/**
 * Treats an embedded store that is too old like an unreachable one, so that a gateway buffers for it and does not report its refusal as a
 * wrong password. Users may still use its InfluxDB API.
 */
function versionFault(
  store: Endpoint,
  { path }: HttpRequest,
  response: http.IncomingMessage,
): LatticeError | undefined {
  const { headers } = response;
  if (headers['x-influxdb-build'] !== 'Lattice' || protocolIn(headers[PROTOCOL_HEADER]) >= PROTOCOL_VERSION)
    return undefined;
  if (!hasVersion(store.password) && !path.startsWith('/store/')) return undefined;
  response.on('error', () => {}).resume();
  return new LatticeError('STORE_UNREACHABLE', 'The store runs an older version of Lattice. Upgrade its node.');
}

class StaleConnectionError extends LatticeError {}

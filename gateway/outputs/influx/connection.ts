import { subscribe } from 'node:diagnostics_channel';
import type http from 'node:http';
import { InfluxDB, type ISingleHostConfig } from 'influx';
import { type Answer, retryAfterMsOf, type StoreConfig } from '../../../core/clients/store-client/index.ts';
import { transportOf } from '../../../core/net/http/request.ts';

const BODY_LENGTH_MAX = 64 * 1024;

/** The latest HTTP response by agent. It is captured here since npm `influx` hides the response to an accepted write or a 5xx. */
const latest = new WeakMap<object, { response?: http.IncomingMessage; body: string }>();
subscribe('http.client.response.finish', (message) => {
  const { request, response } = message as { request: { agent?: object }; response: http.IncomingMessage };
  const entry = request.agent && latest.get(request.agent);
  if (entry === undefined) return;
  entry.response = response;
  response.on('data', (text: string) => {
    if (entry.body.length < BODY_LENGTH_MAX) entry.body += text;
  });
});

/**
 * One HTTP connection with its own npm `influx` client. That client cannot cancel a write, and hangs if a response breaks off
 * after its header; destroying the connection handles both.
 */
export class InfluxConnection {
  readonly client: InfluxDB;
  readonly #agent: http.Agent;
  readonly #writeRequest: object;

  constructor(config: StoreConfig) {
    const url = new URL(config.url);
    const isSecure = url.protocol === 'https:';
    this.#agent = new (transportOf(url).Agent)({ keepAlive: true, maxSockets: 1 });
    const { username = 'root', password = 'root' } = accountOf(config);
    const query = { db: config.database, precision: 'n' };
    this.#writeRequest = { method: 'POST', path: '/write', query, auth: `${username}:${password}` };
    this.client = new InfluxDB({
      protocol: isSecure ? 'https' : 'http',
      host: url.hostname.replace(/^\[|\]$/g, ''),
      port: Number(url.port) || (isSecure ? 443 : 80),
      path: url.pathname.replace(/\/+$/, ''),
      database: config.database,
      ...accountOf(config),
      options: { agent: this.#agent },
      pool: {
        requestTimeout: config.timeoutMs,
        // Disables the client's retries, since the gateway retries from its buffer.
        maxRetries: 0,
        backoff: NO_BACKOFF,
      },
    });
  }

  /**
   * Sends pre-encoded lines through the client's private pool, since it has no method for them. Its encoder mishandles NaN, undefined,
   * empty tags, backslashes before quotes, and integers.
   */
  async write(lines: string): Promise<void> {
    await this.client['_pool'].discard({ ...this.#writeRequest, body: lines });
  }

  /** Forgets the previous response; call it before each request. */
  begin(): void {
    latest.set(this.#agent, { body: '' });
  }

  /** The response since begin(), if there was one. A long body is cut short. */
  answer(wallMs: number): Answer | undefined {
    const { response, body = '' } = latest.get(this.#agent) ?? {};
    if (response === undefined) return undefined;
    const { statusCode: status = 0, headers } = response;
    const isFromInflux = headers['x-influxdb-version'] !== undefined;
    return { status, body, isFromInflux, retryAfterMs: retryAfterMsOf(headers, wallMs) };
  }

  destroy(): void {
    this.#agent.destroy();
  }
}

/** The client supports only basic authentication. InfluxDB 3 accepts a token as the password of any user. */
function accountOf({ username, password, token }: StoreConfig): { username?: string; password?: string } {
  if (token !== undefined) return { username: username ?? 'token', password: token };
  return username === undefined ? {} : { username, password: password ?? '' };
}

type BackoffStrategy = NonNullable<NonNullable<ISingleHostConfig['pool']>['backoff']>;

/** Disables the client's backoff: with only one host, it would keep rejecting requests after that host has recovered. */
const NO_BACKOFF: BackoffStrategy = { getDelay: () => 0, next: () => NO_BACKOFF, reset: () => NO_BACKOFF };

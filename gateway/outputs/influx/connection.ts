import { subscribe } from 'node:diagnostics_channel';
import http from 'node:http';
import https from 'node:https';
import { InfluxDB, type ISingleHostConfig } from 'influx';
import type { StoreConfig } from '../../../core/store-client/index.ts';

/** Of the newest answer on each connection: the client keeps it to itself when it takes the answer for a success. */
const statuses = new WeakMap<object, number>();
subscribe('http.client.response.finish', (message) => {
  const { request, response } = message as { request: { agent?: object }; response: http.IncomingMessage };
  if (request.agent !== undefined) statuses.set(request.agent, response.statusCode ?? 0);
});

/**
 * One connection to the server with a client of its own. The client cannot cancel a write, and waits for ever when an
 * answer breaks off after its header; destroying the lane's connection ends both.
 */
export class InfluxConnection {
  readonly client: InfluxDB;
  readonly #agent: http.Agent;

  constructor(config: StoreConfig) {
    const url = new URL(config.url);
    const isSecure = url.protocol === 'https:';
    this.#agent = new (isSecure ? https : http).Agent({ keepAlive: true, maxSockets: 1 });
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
        // Retrying is the gateway's business: it has the points on disk.
        maxRetries: 0,
        backoff: NO_BACKOFF,
      },
    });
  }

  /**
   * Sends the lines as they are, as the name of the measurement of one point: the client's own encoding makes invalid lines of NaN, undefined and
   * empty tags, doubles backslashes before quotes and knows no whole numbers. Resolves with the HTTP status of what the client takes for a
   * success, and rejects with what the server refused.
   */
  async write(lines: string): Promise<number | undefined> {
    await this.client.writePoints([{ measurement: lines }], { precision: 'n' });
    return statuses.get(this.#agent);
  }

  destroy(): void {
    this.#agent.destroy();
  }
}

/** The client knows basic authentication alone. InfluxDB 3 takes a token as its password, under any name. */
function accountOf({ username, password, token }: StoreConfig): { username?: string; password?: string } {
  if (token !== undefined) return { username: username ?? 'token', password: token };
  return username === undefined ? {} : { username, password: password ?? '' };
}

type BackoffStrategy = NonNullable<NonNullable<ISingleHostConfig['pool']>['backoff']>;

/** A host that failed is not put aside: it is the only one, and a back-off would turn it away after it came back. */
const NO_BACKOFF: BackoffStrategy = { getDelay: () => 0, next: () => NO_BACKOFF, reset: () => NO_BACKOFF };

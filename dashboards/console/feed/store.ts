import { LatticeError } from '../../../core/errors/index.ts';
import { MEASUREMENTS } from '../../../core/protocol/index.ts';
import { HttpClient, queryOnce } from '../../../core/store-client/index.ts';
import { systemClock } from '../../../core/time/index.ts';

const QUERY_TIMEOUT_MS = 8_000;
const PING_TIMEOUT_MS = 1_500;

/** Steps that a person reads easily on an axis, s. */
const BUCKETS_S = [1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 900, 1_800, 3_600, 7_200, 14_400, 43_200, 86_400];

/** The smallest easy step with which a span fits into so many points; ms. */
export function bucketMsOf(spanMs: number, points: number): number {
  const bucketS = BUCKETS_S.find((step) => step * 1_000 * points >= spanMs) ?? Math.ceil(spanMs / points / 1_000);
  return bucketS * 1_000;
}

export interface StoreReaderOptions {
  /** Each of them has everything, or answers for those that have. */
  urls: readonly [string, ...string[]];
  database: string;
  username: string;
  password: string;
}

/** Reads history over the InfluxDB 1.x HTTP API. */
export class StoreReader {
  readonly #options: StoreReaderOptions;
  readonly #stores: { url: string; ping: HttpClient }[];
  /** The one that is asked; the next one after a failure. */
  #current = 0;

  constructor(options: StoreReaderOptions) {
    this.#options = options;
    const { urls, username, password } = options;
    this.#stores = urls.map((address) => {
      const url = new URL(address).origin;
      return {
        url,
        ping: new HttpClient({ url, username, password, timeoutMs: PING_TIMEOUT_MS }, { clock: systemClock }),
      };
    });
  }

  /**
   * Means of one metric of a device, [wall ms, value], in order of time, between two wall stamps.
   * `device`, `site` and `metric` must be checked names, since they stand in the statement.
   * Throws STORE_UNREACHABLE, STORE_AUTH or QUERY_SYNTAX.
   */
  async history(request: {
    site: string;
    device: string;
    metric: string;
    fromMs: number;
    toMs: number;
    bucketMs: number;
  }): Promise<[number, number][]> {
    const { site, device, metric, fromMs, toMs, bucketMs } = request;
    const rows = await this.#query(
      `SELECT mean("${metric}") FROM "${MEASUREMENTS.reading}"` +
        ` WHERE "site" = '${site}' AND "device" = '${device}' AND time >= ${fromMs}ms AND time <= ${toMs}ms` +
        ` GROUP BY time(${bucketMs / 1_000}s) fill(none)`,
    );
    return rows.flatMap(([time, value]): [number, number][] =>
      typeof time === 'number' && typeof value === 'number' ? [[time, value]] : [],
    );
  }

  /** Whether the store answers, and how long it takes, ms. */
  async ping(signal: AbortSignal): Promise<boolean> {
    try {
      const response = await this.#stores[this.#current]!.ping.send({ method: 'GET', path: '/ping' }, signal);
      return response.status < 500;
    } catch {
      if (!signal.aborted) this.#current = (this.#current + 1) % this.#options.urls.length;
      return false;
    }
  }

  async #query(statement: string): Promise<(string | number | boolean | null)[][]> {
    const { url } = this.#stores[this.#current]!;
    const { database, username, password } = this.#options;
    const store = { url, username, password, timeoutMs: QUERY_TIMEOUT_MS };
    const { status, result } = await queryOnce(store, database, statement);
    if (status === 401 || status === 403) throw new LatticeError('STORE_AUTH', `${url} returned HTTP ${status}.`);
    if (status >= 500) throw new LatticeError('STORE_UNREACHABLE', `${url} returned HTTP ${status}.`);
    if (result === undefined)
      throw new LatticeError('STORE_UNREACHABLE', `The response (HTTP ${status}) is not in InfluxDB format.`);
    if (result.error !== undefined) throw new LatticeError('QUERY_SYNTAX', `${result.error}.`);
    return result.series[0]?.values ?? [];
  }
}
